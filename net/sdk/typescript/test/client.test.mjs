import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { defineQueue } from 'queen-sdk'
import { z } from 'zod'
import { dataOf, eventually, range, secured, testBroker, toItems } from './support/helpers.mjs'

for (const [mode, settings] of Object.entries({
  'plain HTTP': () => ({}),
  'TLS with tokens': secured,
})) {
  describe(`the client over ${mode}`, () => {
    let broker, queen
    before(async () => ({ queen } = broker = await testBroker(settings())))
    after(() => broker.stop())
    const reader = (queue, group = 'g') =>
      queen.queue(queue).group(group).subscriptionMode('all').wait(false)
    const filled = async (queue, items) => {
      await queen.queue(queue).push(toItems(items))
      return reader(queue)
    }

    test('create starts when awaited, and reports errors to onError', async () => {
      const creation = queen
        .queue('a/b c')
        .namespace('shop')
        .task('pack')
        .config({ retryLimit: 7 })
        .create()
      await assert.rejects(queen.admin.getQueue('a/b c'), { status: 404, code: 'not_found' })
      const { options, namespace } = await creation
      assert.deepEqual([options.leaseTime, options.retryLimit, namespace], [300, 7, 'shop'])
      await queen.queue('a/b c').push(1)
      assert.deepEqual(dataOf(await queen.queue().namespace('shop').task('pack').pop()), [1])
      assert.equal((await queen.queue('a/b c').delete()).deleted, true)
      await assert.rejects(queen.queue('bad').config({ leaseTime: -1 }).create(), {
        code: 'bad_option',
      })
      assert.equal(
        (
          await queen
            .queue('bad')
            .config({ leaseTime: -1 })
            .create()
            .onError(() => {})
        ).success,
        false,
      )
      assert.throws(() => queen.queue('bad').config({ leaseTme: 1 }), /"leaseTme"/)
    })

    test('push takes items, runs once, and reports duplicates', async () => {
      const seen = []
      const push = queen
        .queue('push')
        .partition(42)
        .push([
          { data: 1, transactionId: 'x', headers: { a: 'b' } },
          { data: 2, transactionId: 'x' },
          { data: { n: 3 } },
        ])
        .onSuccess((items) => seen.push(items.length))
        .onDuplicate((items) => seen.push(items[0].payload))
      assert.deepEqual(
        (await push).map((result) => result.status),
        ['queued', 'duplicate', 'queued'],
      )
      await push
      assert.deepEqual(seen, [2, 2])
      const messages = await reader('push').partition(42).batch(9).pop()
      assert.deepEqual(dataOf(messages), [1, { n: 3 }])
      assert.deepEqual([messages[0].partition, messages[0].headers], ['42', { a: 'b' }])
      assert.match(messages[1].transactionId, /^[0-9a-f]{8}-[0-9a-f]{4}-7/)
      const bad = () => queen.queue('push').push(1, { headers: { 'queen-x': '' } })
      await assert.rejects(bad(), { status: 400 })
      assert.equal((await bad().onError(() => {}))[0].status, 'error')
      await assert.rejects(queen.queue('push').push({ n: NaN }), /NaN/)
      assert.throws(() => queen.queue('push').push(1, { type: 'paid' }), /unknown option "type"/)
      await assert.rejects(queen.queue(defineQueue('push', { schema: z.string() })).push(1), {
        code: 'INVALID_PAYLOAD',
      })
    })

    test('a buffer keeps order, bounds its size, and hands rejected batches to onBufferError', async () => {
      const buffered = queen
        .queue('buffer')
        .buffer({ messageCount: 4, maxSize: 6, timeMillis: 600_000 })
      assert.deepEqual(await buffered.push(range(21).map((data) => ({ data }))), {
        buffered: true,
        count: 21,
      })
      assert.ok(queen.getBufferStats().totalBufferedMessages <= 6)
      await buffered.flushBuffer()
      assert.deepEqual(dataOf(await broker.messages('buffer')), range(21))
      await queen.queue('buffer').buffer({ timeMillis: 10 }).push(21)
      await eventually(async () => (await broker.messages('buffer')).length === 22)
      const dropped = []
      const bad = [{ data: 7, headers: { 'queen-x': '' } }]
      await queen
        .queue('rejected')
        .buffer({ retryDelayMillis: 1, onBufferError: (items) => dropped.push(...items) })
        .push(bad)
      await queen.flushAllBuffers()
      assert.equal(dropped[0].payload, 7)
      await queen.queue('rejected').buffer({ retryDelayMillis: 1 }).push(bad)
      await assert.rejects(queen.flushAllBuffers(), { status: 400 })
    })

    test('pop honours sizes, filters, conflation and commitOnDelivery, and throws on failure', async () => {
      await queen.queue('pop').push(range(4).map((data) => ({ data })))
      assert.equal((await reader('pop', 'one').autopilot(false).pop()).length, 1)
      assert.ok((await reader('pop', 'auto').popResult()).autopilot.batch > 1)
      assert.deepEqual(dataOf(await reader('pop', 'large').where('data > 1').pop()), [2, 3])
      assert.deepEqual(dataOf(await reader('pop', 'last').conflation().pop()), [3])
      assert.equal((await reader('pop', 'lossy').commitOnDelivery().pop())[0].leaseId, null)
      assert.deepEqual(
        await queen
          .queue('pop')
          .group('new')
          .subscriptionFrom('2999-01-01T00:00:00Z')
          .timeoutMillis(20)
          .pop(),
        [],
      )
      await assert.rejects(reader('pop').where('???').pop(), { code: 'bad_where' })
    })

    test('consume acks on return and hands back what its limit leaves', async () => {
      const seen = []
      await (
        await filled('limit', range(5))
      )
        .each()
        .limit(2)
        .consume(async (message) => {
          seen.push(message.data)
          assert.equal((await message.trace({ traceName: 'seen', data: 1 })).success, true)
          assert.equal((await message.trace({})).success, false)
        })
      const record = (messages) => seen.push(dataOf(messages))
      await reader('limit').concurrency(2).idleMillis(0).consume(record)
      await reader('limit').wait().idleMillis(50).consume(record)
      assert.deepEqual(seen, [0, 1, [2], [3], [4]]) // Redeliveries come one per call.
      assert.equal((await queen.admin.getTracesByName('seen')).total, 2)
    })

    test('a throw acks failed and skips the rest of the partition without completing unacked messages', async () => {
      const seen = []
      await (
        await filled('throw', range(3))
      )
        .each()
        .autoAck(false)
        .limit(2)
        .consume(({ data }) => {
          seen.push(data)
          if (data === 1) throw new Error('no')
        })
      await broker.advance('1s')
      assert.deepEqual(
        [seen, dataOf(await reader('throw').pop())],
        [
          [0, 1],
          [0, 1, 2],
        ],
      )
    })

    test('consume skips a partition that the handler handed back', async () => {
      const seen = []
      await (
        await filled('settled', range(2))
      )
        .each()
        .limit(2)
        .consume(async (message) => {
          seen.push(message.data)
          if (seen.length === 1) await queen.ack(message, 'retry')
        })
        .onSuccess(() => seen.push('ok'))
      assert.deepEqual(seen, [0, 'ok', 0, 'ok'])
      assert.deepEqual(dataOf(await reader('settled').pop()), [1])
    })

    test('concurrent loops each have the limit, and onSuccess changes no ack', async () => {
      const queue = await filled(
        'loops',
        range(3).map((data) => ({ data, partition: data })),
      )
      const [started, succeeded] = [[], []]
      const handler = (batch) => {
        started.push(batch)
        return eventually(() => started.length === 2)
      }
      await queue
        .batch(1)
        .concurrency(2)
        .limit(1)
        .consume(handler)
        .onSuccess((batch) => succeeded.push(batch))
      assert.equal(succeeded.length, 2)
      assert.equal((await reader('loops').explain()).length, 1)
    })

    test('a consumer renews its lease, and a signal stops it', async () => {
      const stop = new AbortController()
      const expiry = async () => (await queen.admin.getConsumerGroup('g')).renew.partitions[0].until
      let extended = false
      await (await filled('renew', 1)).wait().consume(
        async () => {
          const first = await expiry()
          await broker.advance('1s')
          extended = await eventually(async () => (await expiry()) > first)
          stop.abort()
        },
        { signal: stop.signal },
      )
      assert.equal(extended, true)
    })

    test('ack and renew report rejections in their results, and dlq lists dead letters', async () => {
      const messages = await (await filled('ack', range(3))).pop()
      assert.deepEqual(
        (await queen.renew(messages)).map((result) => result.success),
        [true],
      )
      await assert.rejects(queen.ack({}), /transactionId/)
      await assert.rejects(
        queen.ack([messages[0], { ...messages[1], consumerGroup: 'h' }]),
        /one consumer group/,
      )
      const result = await queen.ack([
        messages[0],
        { ...messages[1], _status: 'dlq', _error: 'broken' },
      ])
      assert.deepEqual([result.success, result.processed], [true, 2])
      assert.equal((await queen.ack(messages[2], false)).success, false)
      assert.equal((await queen.renew(messages[2])).success, false)
      const { total, messages: letters } = await queen
        .queue('ack')
        .dlq('g')
        .limit(5)
        .offset(0)
        .from(new Date(0))
        .get()
      assert.deepEqual([total, letters[0].errorMessage], [1, 'broken'])
      assert.equal((await queen.admin.replayDeadLetter(letters[0].id)).result, 'moved')
      const fetched = await queen.queue('ack').fetch(['Default'], { offsets: { Default: 2 } })
      assert.deepEqual(
        fetched.get('Default').records.map((record) => record.payload),
        [2, 1],
      )
    })

    test('a transaction commits once after a lost response, and only a lost once returns', async () => {
      const [message] = await (await filled('tx', 1)).pop()
      broker.loseNextAnswer()
      const result = await queen
        .transaction()
        .ack(message)
        .kv.incr('tx', 'n', { forever: true })
        .once('tx', 'marker', { ttl: '1h' })
        .commit()
      assert.deepEqual([result.success, await broker.state('tx', 'n')], [true, 1])
      assert.equal(
        (await queen.transaction().once('tx', 'marker', { ttl: '1h' }).commit()).reason,
        'kv_precondition',
      )
      await assert.rejects(queen.transaction().ack(message).commit(), { reason: 'rejected_ack' })
      await assert.rejects(queen.transaction().commit(), /empty/)
      assert.throws(() => queen.transaction().kv.getPrefix('tx', 'a'), /getPrefix/)
    })

    test('listAll with an empty prefix pages through the whole namespace', async () => {
      for (const key of 'abc') await queen.kv.put('all', key, key, { forever: true })
      const values = []
      for await (const { value } of queen.kv.listAll('all', '', { limit: 2 })) values.push(value)
      assert.deepEqual(values, ['a', 'b', 'c'])
    })

    test('KV calls return losses as results', async () => {
      const { kv } = queen
      const { version } = await kv.put('kv', 'a/1?', null, { ttl: '1h' })
      assert.equal((await kv.get('kv', 'a/1?')).found, true)
      assert.equal((await kv.putIfAbsent('kv', 'a/1?', 1, { forever: true })).won, false)
      assert.equal((await kv.check('kv', 'a/1?', { expect: version })).applied, true)
      assert.equal(
        (await kv.put('kv', 'a/1?', 1, { ttlSeconds: 5, expect: 0, required: true })).precondition,
        true,
      )
      assert.equal((await kv.incr('kv', 'a/2', 5, { max: 3, forever: true })).reason, 'limit')
      assert.equal(
        (await kv.once('kv', 'a/3', { until: new Date(Date.now() + 600_000) })).won,
        true,
      )
      assert.deepEqual((await kv.getMany('kv', ['a/2', 'a/3'])).missing, ['a/2'])
      const keys = []
      for await (const row of kv.listAll('kv', 'a/', { limit: 1 })) keys.push(row.key)
      assert.deepEqual(keys, ['a/1?', 'a/3'])
      assert.equal((await queen.admin.watchKeys({ ns: 'kv', key: 'a/3' })).rows[0].value, true)
      assert.equal((await kv.delete('kv', 'a/3')).applied, true)
      assert.throws(() => kv.put('kv', 'k', 1, {}), /exactly one/)
    })

    test('a conditional delete removes only the expected version', async () => {
      const { kv } = queen
      const { version: stale } = await kv.put('deletes', 'k', 1, { forever: true })
      const { version } = await kv.put('deletes', 'k', 2, { forever: true })
      assert.equal((await kv.delete('deletes', 'k', { expect: stale })).applied, false)
      const required = await kv.delete('deletes', 'k', { expect: stale, required: true })
      assert.equal(required.precondition, true)
      assert.equal((await kv.get('deletes', 'k')).value, 2)
      assert.equal((await kv.delete('deletes', 'k', { expect: version })).applied, true)
      assert.equal((await kv.get('deletes', 'k')).found, false)
    })

    test('timers keep strings, and ensure keeps the next run', async () => {
      const timer = (key) => queen.timer('timers').key(key)
      assert.equal(
        (await timer('a/b').partition(7).delay('5s').payload('text').txn('t').schedule()).status,
        'scheduled',
      )
      assert.equal((await timer('a/b').peek()).data, 'text')
      const { deliverAt } = await timer('pulse').every('1h').payload(1).ensure()
      await broker.advance('5s')
      assert.deepEqual(dataOf(await broker.messages('timers')), ['text'])
      assert.equal((await timer('pulse').every('1h').payload(1).ensure()).status, 'kept')
      assert.equal((await queen.timer('timers').list()).rows[0].deliverAt, deliverAt)
      assert.deepEqual(
        [(await timer('pulse').cancel()).status, (await timer('pulse').cancel()).status],
        ['cancelled', 'absent'],
      )
      assert.equal((await timer('pulse').peek()).found, false)
    })

    test('a lock excludes others, guards commits across renewals, and reports its loss', async () => {
      const [first, second] = range(2).map(() => queen.lock('report', { ttl: '10m' }))
      assert.throws(() => queen.transaction().guard(first), { code: 'LOCK_NOT_HELD' })
      assert.deepEqual(
        [await first.acquire(), await second.acquire({ wait: '50ms' })],
        [true, false],
      )
      const guarded = () =>
        queen.transaction().guard(first).kv.incr('lock', 'n', { forever: true }).commit()
      await Promise.all([first.renew(), guarded(), first.renew()])
      assert.equal(await broker.state('lock', 'n'), 1)
      let lost
      first.onLost((error) => (lost = error.code))
      await broker.advance('11m')
      await assert.rejects(guarded(), { reason: 'kv_precondition' })
      assert.deepEqual(
        [await first.renew(), first.held, first.signal.aborted, lost],
        [false, false, true, 'LOCK_LOST'],
      )
      assert.deepEqual(await second.run(() => 7), { acquired: true, value: 7 })
      assert.equal((await queen.locks.get('report')).held, false)
    })

    test('semaphores count permits, and locks renew themselves', async () => {
      const permits = range(3).map(() =>
        queen.semaphore('pool', 2, { ttl: '10m', renewEvery: '50ms' }),
      )
      for (const permit of permits) await permit.acquire()
      assert.deepEqual(
        permits.map((permit) => permit.held),
        [true, true, false],
      )
      const { token } = permits[0]
      await eventually(() => permits[0].token > token)
      assert.deepEqual(await Promise.all(permits.map((permit) => permit.release())), [
        true,
        true,
        false,
      ])
      const grant = await queen.locks.acquire('plain', { ttl: '1m' })
      const renewed = await queen.locks.renew('plain', { token: grant.token, ttl: '1m' })
      assert.equal((await queen.locks.release('plain', { token: renewed.token })).released, true)
    })

    test('every admin call reaches its route', async () => {
      const { admin } = queen
      await queen.queue('admin').push(range(2).map((data) => ({ data })))
      const read = () => reader('admin', 'ops').where('data >= 0').batch(1).pop()
      const [first] = await read()
      const address = [first.partitionId, first.transactionId]
      await queen.ack(first, 'dlq')
      assert.equal((await admin.retryMessage(...address)).result, 'moved')
      await assert.rejects(admin.deleteMessage(...address), { status: 404 })
      assert.equal((await admin.getQueueDepth('admin', 'ops')).pending, 2)
      assert.equal((await admin.getMessage(...address)).data, 0)
      await admin.pauseConsumerGroup('ops', 'admin')
      assert.deepEqual(await read(), [])
      await admin.resumeConsumerGroup('ops', 'admin')
      await admin.seekConsumerGroup('ops', 'admin', { timestamp: 0 })
      assert.deepEqual(dataOf(await read()), [0])
      const calls = {
        getQueue: ['admin'],
        getQueueDetail: ['admin'],
        getTracesForMessage: address,
        getConsumerGroup: ['ops'],
        replayDeadLetters: [{ queue: 'admin' }],
        updateConsumerGroupWhere: ['ops', 'admin', 'data > 5'],
        deleteConsumerGroupForQueue: ['ops', 'admin'],
      }
      const plain =
        'getOverview getNamespaces getTasks listQueues getPartitions listMessages getTraceNames getStatus getQueueStats getAnalytics listConsumerGroups getLaggingConsumers health metrics getSystemMetrics getWorkerMetrics'
      for (const name of [...plain.split(' '), ...Object.keys(calls)])
        assert.equal(typeof (await admin[name](...(calls[name] ?? []))), 'object', name)
      await reader('admin', 'late').pop()
      assert.equal((await queen.updateConsumerGroupTimestamp('late', new Date(0))).success, true)
      assert.equal((await queen.deleteConsumerGroup('late')).success, true)
    })

    test('close stops consumers, flushes buffers and releases locks', async () => {
      const listeners = process.listenerCount('SIGTERM')
      const client = broker.client().enableGracefulShutdown()
      assert.equal(process.listenerCount('SIGTERM'), listeners)
      const consuming = client
        .queue('nothing')
        .consume(() => {})
        .then()
      await client.queue('closing').buffer({ timeMillis: 600_000 }).push(1)
      await client.lock('closing', { ttl: '1h' }).acquire()
      assert.equal(process.listenerCount('SIGTERM'), listeners + 1)
      await Promise.all([client.close(), consuming])
      assert.equal((await broker.messages('closing')).length, 1)
      assert.equal((await queen.locks.get('closing')).held, false)
      assert.equal(process.listenerCount('SIGTERM'), listeners)
      await assert.rejects(client.admin.health(), { code: 'CLIENT_CLOSED' })
      await assert.rejects(client.queue('closing').buffer().push(2), { code: 'CLIENT_CLOSED' })
    })
  })
}
