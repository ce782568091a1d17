"""Uses python-etcd3 (gRPC) and etcd3gw (JSON). The arguments are FUNCTION HOST:PORT [CERTIFICATE_DIR]."""

import os
import queue
import sys
import time

import etcd3
import etcd3gw

TIMEOUT = 30


def connect(host, port, pki, **options):
    """Returns a gRPC client with TLS."""
    return etcd3.client(host, port, f"{pki}/ca.crt", f"{pki}/client.key", f"{pki}/client.crt", TIMEOUT, **options)


def watch(client, key):
    """Returns a function that waits for the key's next value."""
    responses = queue.Queue()
    client.add_watch_callback(key, responses.put)

    def next_value():
        response = responses.get(timeout=TIMEOUT)
        if isinstance(response, Exception):
            raise response
        return response.events[0].value

    return next_value


def grpc_and_json(host, port):
    """Each client sees the other's keys, events and leases."""
    grpc = etcd3.client(host, port, timeout=TIMEOUT)
    json = etcd3gw.Etcd3Client(host, port, timeout=TIMEOUT, api_path="/v3/")
    next_value = watch(grpc, "key")
    events, cancel = json.watch("key", start_revision=1)
    for client, value in (grpc, b"1"), (json, b"2"):
        client.put("key", value)
        assert next_value() == next(events)["kv"]["value"] == value
    cancel()

    for client, value in (grpc, b"g" * 1_000_000), (json, b"j" * 1_000_000):
        client.put("large", value)
        assert grpc.get("large")[0] == json.get("large")[0] == value
        lease = client.lease(60)
        client.put("leased", "old", lease=lease)
        assert lease.refresh()
        assert not client.replace("leased", "other", "new")
        lease.revoke()
        assert json.get("leased") == []
    assert "errors" not in json.status()


def expired_token(host, port, pki):
    """A watcher continues when another is added after the token has expired."""
    client = connect(host, port, pki, user="root", password="secret")
    next_value = watch(client, "old")
    time.sleep(6)
    watch(client, "new")
    connect(host, port, pki, user="root", password="secret").put("old", "1")
    assert next_value() == b"1"


def frequent_pings(host, port, pki):
    """Over TLS, a watcher continues although its client pings more often than --grpc-keepalive-min-time."""
    options = {
        "grpc.keepalive_time_ms": 500,
        "grpc.http2.max_pings_without_data": 0,
    }
    client = connect(host, port, pki, grpc_options=options.items())
    next_value = watch(client, "key")
    time.sleep(6)
    client.put("key", "1")
    assert next_value() == b"1"


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2].split(":"), *sys.argv[3:])
    os._exit(0)  # the clients' watch threads would delay the exit
