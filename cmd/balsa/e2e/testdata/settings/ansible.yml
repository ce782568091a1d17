# etcd.conf.yml as a role writes it from its variables.
name: etcd1
data-dir: /srv/etcd-sample
listen-peer-urls: "http://10.0.0.1:2380"
listen-client-urls: "http://10.0.0.1:2379,http://127.0.0.1:2379"
initial-advertise-peer-urls: "http://10.0.0.1:2380"
advertise-client-urls: "http://10.0.0.1:2379"
initial-cluster: "etcd1=http://10.0.0.1:2380,etcd2=http://10.0.0.2:2380,etcd3=http://10.0.0.3:2380,"
initial-cluster-state: new
quota-backend-bytes: 8GB
enable-pprof: True
grpc-keepalive-interval: 7200000000000
client-transport-security:
  cert-file: ""
  client-cert-auth: False
  auto-tls: False
peer-transport-security:
  client-cert-auth: False
log-outputs: [systemd/journal]
