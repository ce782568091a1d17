# These are the settings of one member: /etc/balsa/balsa.yaml. Each flag of "balsa server" can be set here under its own
# name; "balsa server --help" lists them. "balsa config check FILE" reports misspelled names.

# These differ from host to host. The address is the one at which the other hosts reach this one.
name: n1
listen-client-urls: http://10.0.0.1:2379,http://127.0.0.1:2379
advertise-client-urls: http://10.0.0.1:2379
listen-peer-urls: http://10.0.0.1:2380
initial-advertise-peer-urls: http://10.0.0.1:2380

# To use another directory, stop the member, move its files there, and add the directory to the unit as ReadWritePaths=
# and RequiresMountsFor=.
data-dir: /var/lib/balsa

# These are all members of a new cluster, the same on each host. Once the cluster runs, the list need not be kept up
# to date.
initial-cluster: n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380

# A server that joins a running cluster, or replaces a member whose disk was lost, has this setting instead of
# initial-cluster. It names some members, by their client URLs.
# join: http://10.0.0.1:2379,http://10.0.0.2:2379

# With these settings, anyone who reaches either port can read and write everything. "balsa auth enable" protects both
# ports, but the clients' values and passwords stay unencrypted. So let a firewall open 2379 only to clients, and 2380
# only to members; or write https:// in all URLs, with certificates that "balsa certs init" makes:
# client-transport-security:
#   cert-file: /etc/balsa/n1.crt
#   key-file: /etc/balsa/n1.key
#   trusted-ca-file: /etc/balsa/ca.crt
# peer-transport-security:
#   cert-file: /etc/balsa/n1.crt
#   key-file: /etc/balsa/n1.key
#   trusted-ca-file: /etc/balsa/ca.crt

# In milliseconds. The heartbeat interval must be longer than the round trip between the most distant members. The
# election timeout is ten times as long.
# heartbeat-interval: 100
# election-timeout: 1000
