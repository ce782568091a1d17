// These are programs as users of etcd write them for Node, with the package etcd3. The arguments are the members'
// addresses. Each program ends or throws. The last line says that all have ended.
'use strict';
const assert = require('node:assert/strict');
const { once } = require('node:events');
const { setTimeout: sleep } = require('node:timers/promises');
const { Etcd3, EtcdLockFailedError } = require('etcd3');

const hosts = process.argv.slice(2);
const all = new Etcd3({ hosts });
const members = hosts.map(host => new Etcd3({ hosts: host }));

// eventually waits until a condition holds.
async function eventually(what, condition) {
  for (const until = Date.now() + 30_000; Date.now() < until; await sleep(20)) {
    if (await condition()) return;
  }
  assert.fail(`${what}: not within 30 s`);
}

const programs = {
  async 'watches tell what other clients write'() {
    for (const member of members) {
      const space = member.namespace('watched/');
      const key = await space.watch().key('one').withPreviousKV().create();
      const prefix = await space.watch().prefix('').create();
      const puts = await space.watch().prefix('').only('put').create();
      const seen = [], both = [], only = [];
      key.on('put', (kv, before) => seen.push(`${kv.value} after ${before?.value}`));
      key.on('delete', (kv, before) => seen.push(`nothing after ${before?.value}`));
      for (const [watcher, list] of [[prefix, both], [puts, only]]) {
        watcher.on('put', kv => list.push(`${kv.key}=${kv.value}`));
        watcher.on('delete', kv => list.push(`${kv.key}`));
      }
      const writer = all.namespace('watched/');
      await writer.put('one').value('1');
      await writer.put('two').value('2');
      await writer.put('one').value('3');
      await writer.delete().all();
      await eventually('the events', () => seen.length >= 3 && both.length >= 5 && only.length >= 3);
      assert.deepEqual(seen, ['1 after undefined', '3 after 1', 'nothing after 3']);
      assert.deepEqual(both, ['one=1', 'two=2', 'one=3', 'one', 'two']);
      assert.deepEqual(only, ['one=1', 'two=2', 'one=3']);

      await key.cancel(); // it has the id 0, and a cancel that is not confirmed would wait for ever
      await writer.put('one').value('4');
      await eventually('the other watches', () => both.length === 6 && only.length === 4);
      assert.equal(seen.length, 3);
      await prefix.cancel();
      await puts.cancel();
      await writer.delete().all();
    }
  },

  async 'a watch begins in the past'() {
    const first = await all.put('past').value('1');
    await all.put('past').value('2');
    const values = [];
    const watcher = members[1 % members.length].watch().key('past').startRevision(first.header.revision).watcher();
    watcher.on('put', kv => values.push(String(kv.value)));
    await eventually('the events', () => values.length === 2);
    assert.deepEqual(values, ['1', '2']);
    await watcher.cancel();
  },

  async 'a lease holds a key for as long as it is renewed'() {
    const lease = all.lease(3);
    await lease.put('leased').value('here');
    let renewed = 0;
    lease.on('keepaliveSucceeded', () => renewed++);
    await sleep(5_000);
    assert.equal(await all.get('leased').string(), 'here');
    assert.ok(renewed > 1, `renewed ${renewed} times`);
    assert.equal((await lease.keepaliveOnce()).TTL, '3');
    lease.release(); // it is not renewed any more
    await eventually('the end of the lease', async () => await all.get('leased').string() === null);

    const lost = all.lease(60);
    const why = once(lost, 'lost');
    const id = await lost.grant();
    await all.leaseClient.leaseRevoke({ ID: id });
    await assert.rejects(lost.keepaliveOnce(), /revoked/);
    await why;
  },

  async 'a lock is held by one'() {
    let holders = 0, held = 0;
    await Promise.all(Array.from({ length: 10 }, async (_, i) => {
      for (let done = false; !done;) {
        try {
          await members[i % members.length].lock('lock').ttl(30).do(async () => {
            assert.equal(++holders, 1);
            await sleep(5);
            holders--;
            held++;
          });
          done = true;
        } catch (err) {
          if (!(err instanceof EtcdLockFailedError)) throw err;
          await sleep(10 + 20 * Math.random());
        }
      }
    }));
    assert.equal(held, 10);
  },

  async 'an election has one winner after the other'() {
    const election = client => client.election('leader', 30);
    const observer = await election(members[0]).observe();
    const seen = [];
    observer.on('change', leader => leader && seen.push(leader));
    const campaigns = [];
    for (const [i, member] of members.entries()) {
      const campaign = election(member).campaign(`candidate ${i}`);
      const elected = campaign.wait();
      campaigns.push([campaign, elected]);
      await eventually('the candidacy', async () => (await all.getAll().prefix('election/leader/').count()) === i + 1);
      // The observer takes the last of several candidates that it sees at once for the leader, and it is the first.
      await eventually('the first leader', () => seen[0] === 'candidate 0');
    }
    for (const [i, [campaign, elected]] of campaigns.entries()) {
      await elected;
      assert.equal(await election(all).leader(), `candidate ${i}`);
      await campaign.proclaim(`leader ${i}`);
      await eventually('what the leader proclaims', () => seen.at(-1) === `leader ${i}`);
      await campaign.resign();
    }
    await observer.cancel();
  },

  async 'transactions count without loss'() {
    await all.put('count').value(0);
    const countOne = member => member.stm({ retries: 1000 }).transact(async tx => {
      await tx.put('count').value(1 + await tx.get('count').number());
    });
    await Promise.all(Array.from({ length: 8 }, (_, i) => countOne(members[i % members.length])));
    assert.equal(await all.get('count').number(), 8);
  },
};

(async () => {
  for (const [name, program] of Object.entries(programs)) {
    const began = Date.now();
    try {
      await program();
    } catch (err) {
      console.error(`${name}:\n${err.stack}`);
      process.exit(1);
    }
    console.log(`${name}: ${Date.now() - began} ms`);
  }
  for (const client of [all, ...members]) client.close();
  console.log('all have ended');
  process.exit(0); // the package has timers that go on for as long as its leases were to live
})();
