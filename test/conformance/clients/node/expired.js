// A watcher continues when another is added after the token has expired. The arguments are the member's address and the
// directory of the certificates.
'use strict';
const { once } = require('node:events');
const { readFileSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { Etcd3 } = require('etcd3');

const [address, pki] = process.argv.slice(2);
const read = name => readFileSync(`${pki}/${name}`);
const credentials = { rootCertificate: read('ca.crt'), certChain: read('client.crt'), privateKey: read('client.key') };
const logIn = () => new Etcd3({ hosts: address, credentials, auth: { username: 'root', password: 'secret' } });

(async () => {
  const client = logIn();
  const old = await client.watch().key('old').create();
  const event = once(old, 'put');
  await sleep(6000);
  await client.watch().key('new').create().catch(err => console.log(`the new watcher: ${err.message}`));
  await logIn().put('old').value('1');
  await event;
  console.log('all have ended');
  process.exit(0);
})();
