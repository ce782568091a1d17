// gRPC, JSON and probes share one HTTP/2 connection, in either order. The arguments are a URL and, with TLS, the
// directory of the certificates.
'use strict';
const assert = require('node:assert/strict');
const { readFileSync } = require('node:fs');
const http2 = require('node:http2');
const { createInterface } = require('node:readline');
const { text } = require('node:stream/consumers');

const [url, pki] = process.argv.slice(2);
const read = name => pki && readFileSync(`${pki}/${name}`);
const tls = { ca: read('ca.crt'), cert: read('client.crt'), key: read('client.key') };
const key = btoa('k');
const value = 'v'.repeat(300_000); // several windows

async function mix(isGRPCFirst, settings) {
  const session = http2.connect(url, { ...tls, settings });
  const get = path => text(session.request({ ':path': path }));
  const post = (path, headers) => session.request({ ':method': 'POST', ':path': path, ...headers });
  const json = async (path, request) => JSON.parse(await text(post(path).end(JSON.stringify(request))));
  const grpc = { 'content-type': 'application/grpc', te: 'trailers' };
  const range = () => text(post('/etcdserverpb.KV/Range', grpc).end('\0\0\0\0\x03\n\x01k'));

  if (isGRPCFirst) await range();
  const watch = post('/v3/watch');
  watch.write(JSON.stringify({ create_request: { key } }));
  const responses = createInterface({ input: watch })[Symbol.asyncIterator]();
  const next = async () => JSON.parse((await responses.next()).value).result;
  assert.ok((await next()).created);
  await json('/v3/kv/put', { key, value: btoa(value) });
  assert.ok((await next()).events);

  const checks = [
    async () => assert.ok((await range()).includes(value)),
    async () => assert.ok(atob((await json('/v3/kv/range', { key })).kvs[0].value) === value),
    async () => assert.match(await get('/health'), /"health":"true"/),
    async () => assert.match(await get('/readyz'), /^ok/),
    async () => assert.match(await get('/metrics'), /etcd_server_has_leader 1/),
  ];
  await Promise.all([...checks, ...checks, ...checks].map(check => check()));
  watch.write(JSON.stringify({ create_request: { key } }));
  assert.ok((await next()).created);
}

(async () => {
  for (const settings of [{}, { headerTableSize: 0, initialWindowSize: 1 << 20 }]) {
    await mix(true, settings);
    await mix(false, settings);
  }
  console.log('all have ended');
  process.exit(0);
})();
