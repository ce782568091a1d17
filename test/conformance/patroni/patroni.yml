# One database of TestPatroniThroughMigration, which fills in the variables.
scope: migrated
name: ${name}
restapi:
  listen: ${api}
  connect_address: ${api}
etcd3:
  hosts: ${endpoints}
  username: patroni
  password: secret
bootstrap:
  dcs:
    ttl: ${ttl}
    loop_wait: 2
    retry_timeout: 14
  initdb: [no-sync, auth: trust]
postgresql:
  listen: ${database}
  connect_address: ${database}
  bin_dir: ${bin}
  data_dir: ${dir}/data
  pgpass: ${dir}/pgpass
  authentication:
    superuser: {username: postgres}
    replication: {username: replicator, password: secret}
  basebackup: [no-sync, checkpoint: fast]
  parameters:
    unix_socket_directories: ${dir}
    shared_buffers: 16MB
    fsync: "off"
