"""Plays two members of Patroni, with Patroni's own client for etcd's version 3, and asserts what they rely on.

usage: program.py HOST:PORT...    the members of a cluster of etcd or Balsa

It prints "ready" when one of the two leads, and stays in that state until it reads a line. Meanwhile the caller can
change the cluster.
"""
import json
import logging
import sys
import threading
import time

from patroni.dcs.etcd3 import Etcd3

logging.basicConfig(level=logging.WARNING, stream=sys.stderr)


def member(name, hosts):
    return Etcd3({
        "name": name, "scope": "batman", "namespace": "/service/", "hosts": hosts,
        "ttl": 30, "loop_wait": 10, "retry_timeout": 10,
    })


def await_true(what, condition):
    end = time.time() + 30
    while not condition():
        assert time.time() < end, what
        time.sleep(0.05)


def bootstrap(first, second):
    assert first.initialize(create_new=True), "the first initializes the cluster"
    assert not second.initialize(create_new=True), "the second does not"
    assert first.initialize(create_new=False, sysid="7")
    assert first.set_config_value(json.dumps({"ttl": 30}))
    for m in first, second:
        assert m.touch_member({"state": "running", "conn_url": "postgres://" + m._name})
    assert first.attempt_to_acquire_leader()
    assert not second.attempt_to_acquire_leader(), "there is one leader"
    await_true("the second sees the first lead", lambda: leader(second) == "pg0")
    cluster = second.get_cluster()
    assert sorted(m.name for m in cluster.members) == ["pg0", "pg1"], cluster
    assert cluster.initialize == "7" and cluster.config.data == {"ttl": 30}, cluster


def leader(m):
    cluster = m.get_cluster()
    return cluster.leader and cluster.leader.name


def synchronous(m):
    assert m.write_sync_state("pg0", ["pg1"])
    await_true("the state is there", lambda: m.get_cluster().sync.leader == "pg0")
    index = m.get_cluster().sync.index
    assert m.write_sync_state("pg0", [], index=index)
    assert not m.write_sync_state("pg0", ["pg1"], index=index), "it has changed since"
    assert m.delete_sync_state()


def lead_until_told(m):
    """Renews the lock as Patroni's loop does, only more often. If a renewal failed, Patroni would stop the primary."""
    told = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.readline(), told.set()), daemon=True).start()
    print("ready", flush=True)
    lsn = 0
    while not told.is_set():
        lsn += 1
        assert m.update_leader(lsn), "the leader renews its lock"
        m.touch_member({"state": "running", "lsn": lsn})  # Patroni tries again in its next loop, too
        time.sleep(0.05)
    assert m.update_leader(lsn + 1)
    assert m.touch_member({"state": "running"})
    return lsn + 1


def switch(first, second, lsn):
    await_true("the second sees what the first wrote last", lambda: second.get_cluster().last_lsn == lsn)
    second.event.clear()
    assert first.manual_failover("pg0", "pg1")
    assert first.delete_leader(lsn)
    assert second.watch(None, 30), "the second is woken when the leader goes"
    await_true("the lock is free", lambda: leader(second) is None)
    assert second.attempt_to_acquire_leader()
    assert second.update_leader(lsn + 1)
    assert not first.attempt_to_acquire_leader()
    assert second.delete_cluster()
    await_true("nothing is left", lambda: not first.get_cluster().members)


first, second = member("pg0", sys.argv[1:]), member("pg1", sys.argv[1:])
bootstrap(first, second)
synchronous(first)
switch(first, second, lead_until_told(first))
print("done", flush=True)
