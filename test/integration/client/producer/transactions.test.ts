/**
 * Tests SDK transactions end to end: atomicity, aborts, fencing, coordinator failover and exactly-once
 * consume-transform-produce.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { type ApiName } from '../../../../src/protocol/core/api/apis.ts'
import { reject, type Rejection } from '../../../../src/protocol/core/api/error-code.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { serde } from '../../../../src/client/serde.ts'
import { TransportFault } from '../../../../src/ports/fault.ts'
import { type Transport } from '../../../../src/ports/transport.ts'
import { wrapRequests } from '../../../sim/scenarios/network/wrap-requests.ts'
import { onTestCluster, type TestFixture } from '../start-cluster.ts'
import { valuesOf } from '../values-of.ts'

const transactionalId = 'transfers'

/** Wraps a transport. `change` returns a rejection to replace the broker's response, or undefined to keep it. */
function interceptResponses(
  transport: Transport,
  change: (api: ApiName) => Rejection | undefined,
): Transport {
  return wrapRequests(transport, (channel) => async (api, request, options) => {
    const response = await channel.request(api, request, options)
    return change(api) ?? response
  })
}

test("a committed transaction's records are visible in all of its partitions", async () => {
  await onTestCluster(3, async ({ newClient }) => {
    const client = newClient()
    await client.admin.createTopic('debits', { partitions: 1 })
    await client.admin.createTopic('credits', { partitions: 1 })
    const producer = client.producer({ transactionalId })
    for (const amount of ['10', '20']) {
      const sent = await producer.transaction(async (transaction) => {
        await transaction.send('debits', { value: amount })
        return transaction.send('credits', { value: amount })
      })
      expect(sent.partition).toBe(0)
    }
    expect(await valuesOf(client, 'debits')).toEqual(['10', '20'])
    expect(await valuesOf(client, 'credits')).toEqual(['10', '20'])
    await client.close()
  })
})

test('a transaction that throws is aborted, and the next one succeeds', async () => {
  await onTestCluster(3, async ({ newClient }) => {
    const client = newClient()
    await client.admin.createTopic('debits', { partitions: 1 })
    const producer = client.producer({ transactionalId })
    const failed = producer.transaction(async (transaction) => {
      await transaction.send('debits', { value: 'lost' })
      throw new Error('no money')
    })
    await expect(failed).rejects.toThrow('no money')
    await producer.transaction(async (transaction) => {
      await transaction.send('debits', { value: 'kept' })
    })
    expect(await valuesOf(client, 'debits')).toEqual(['kept'])
    expect(await valuesOf(client, 'debits', 'uncommitted')).toEqual(['lost', 'kept'])
    await client.close()
  })
})

test('a failed record of sendMany aborts the transaction, even if the callback ignores the error', async () => {
  await onTestCluster(1, async ({ newClient }) => {
    await using client = newClient()
    await client.admin.createTopic('debits', { partitions: 1 })
    const records = [{ value: 'half' }, { value: 'other half', partition: -1 }]
    const committing = client.producer({ transactionalId }).transaction(async (transaction) => {
      await Promise.allSettled([transaction.sendMany('debits', records)])
    })
    await expect(committing).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
    expect(await valuesOf(client, 'debits')).toEqual([])
  })
})

test('an empty transaction commits', async () => {
  await onTestCluster(1, async ({ newClient }) => {
    await using client = newClient()
    await client.admin.createTopic('debits', { partitions: 1 })
    const producer = client.producer({ transactionalId })
    const consumer = client.consumer({ group: 'billing' })
    for (const values of [[], ['one'], []]) {
      await producer.transaction(async (transaction) => {
        transaction.commitOffsets(consumer)
        await transaction.sendMany(
          'debits',
          values.map((value) => ({ value })),
        )
      })
    }
    expect(await valuesOf(client, 'debits')).toEqual(['one'])
  })
})

test('a leader whose log is truncated during a read returns no aborted records', async () => {
  await onTestCluster(1, async ({ cluster, newClient }) => {
    const client = newClient()
    await client.admin.createTopic('debits', { partitions: 1 })
    const producer = client.producer({ transactionalId })
    const failed = producer.transaction(async (transaction) => {
      await transaction.send('debits', { value: 'lost' })
      throw new Error('no money')
    })
    await expect(failed).rejects.toThrow('no money')
    await producer.transaction(async (transaction) => transaction.send('debits', { value: 'kept' }))
    const hosted = [...(cluster.nodes[0]?.node?.internals().hosted() ?? [])]
    const { log, producers } = present(
      hosted.find(({ topicName }) => topicName === 'debits'),
      'the partition',
    )
    const read = log.read.bind(log)
    log.read = async (query) => {
      log.read = read
      const found = read(query)
      producers.invalidate() // as a truncation does
      return found
    }
    expect(await valuesOf(client, 'debits')).toEqual(['kept'])
    await client.close()
  })
})

test('a coordinator failover right after a transaction does not affect the next one', async () => {
  const settings = { 'transaction.state.log.num.partitions': '1' }
  const onThree = async (work: (fixture: TestFixture, client: PortableClient) => Promise<void>) =>
    onTestCluster(
      3,
      async (fixture) => {
        await using client = fixture.newClient()
        await client.admin.createTopic('debits', { partitions: 1, replicationFactor: 3 })
        await work(fixture, client)
      },
      { settings },
    )
  const options = { transactionalId, transactionTimeoutMs: 3000 }
  const loseCoordinator = async ({ cluster, leaderOf }: TestFixture, client: PortableClient) => {
    cluster.stop(await leaderOf(client, '__transaction_state', 0), 'kill')
  }
  await onThree(async (fixture, client) => {
    const producer = client.producer(options)
    await producer.transaction(async (transaction) => transaction.send('debits', { value: '1' }))
    await producer.transaction(async (transaction) => {
      await transaction.send('debits', { value: '2' })
      await loseCoordinator(fixture, client)
    })
    expect(await valuesOf(client, 'debits')).toEqual(['1', '2'])
  })
  // The next transaction has not started, so its producer may stay idle for longer than the transaction timeout.
  await onThree(async (fixture, client) => {
    const producer = client.producer(options)
    await producer.transaction(async (transaction) => transaction.send('debits', { value: '1' }))
    await loseCoordinator(fixture, client)
    await fixture.sleep(20_000)
    await producer.transaction(async (transaction) => transaction.send('debits', { value: '2' }))
    expect(await valuesOf(client, 'debits')).toEqual(['1', '2'])
  })
})

test('a send after the end of a transaction does not join the next one', async () => {
  await onTestCluster(3, async ({ newClient }) => {
    const client = newClient()
    await client.admin.createTopic('debits', { partitions: 1 })
    const producer = client.producer({ transactionalId })
    const first = await producer.transaction(async (transaction) => {
      await transaction.send('debits', { value: 'first' })
      return transaction
    })
    await producer.transaction(async (transaction) => {
      const late = first.send('debits', { value: 'late' })
      await expect(late).rejects.toMatchObject({ code: 'CLOSED' })
      await transaction.send('debits', { value: 'second' })
    })
    expect(await valuesOf(client, 'debits', 'uncommitted')).toEqual(['first', 'second'])
    await client.close()
  })
})

test('a commit whose responses are all lost fails with an unknown outcome', async () => {
  await onTestCluster(3, async ({ cluster, newClient }) => {
    const lossy = interceptResponses(cluster.clientPorts().transport, (api) => {
      if (api === 'end-transaction') throw new TransportFault('timeout', 'the response is lost')
      return undefined
    })
    const client = newClient()
    await client.admin.createTopic('debits', { partitions: 1 })
    const producer = newClient({}, { transport: lossy }).producer({
      transactionalId,
      transactionTimeoutMs: 2000,
    })
    const committing = producer.transaction(async (transaction) => {
      await transaction.send('debits', { value: 'there' })
    })
    await expect(committing).rejects.toMatchObject({ outcome: 'unknown' })
    expect(await valuesOf(client, 'debits')).toEqual(['there'])
    await client.close()
  })
})

test('a producer learns why its transaction was aborted: a timeout, an operator or another producer', async () => {
  await onTestCluster(1, async ({ newClient, sleep }) => {
    const client = newClient()
    await client.admin.createTopic('debits', { partitions: 1 })
    const producer = client.producer({ transactionalId, transactionTimeoutMs: 2000 })
    const expectRejection = async (
      meanwhile: () => Promise<unknown>,
      reason: string,
    ): Promise<void> => {
      const committing = producer.transaction(async (transaction) => {
        await transaction.send('debits', { value: 'lost' })
        await meanwhile()
      })
      const message = expect.stringContaining(reason) as unknown
      const rejection = { code: 'PRODUCER_FENCED', outcome: 'refused', message }
      await expect(committing).rejects.toMatchObject(rejection)
    }
    const { transactions } = client.admin
    const next = client.producer({ transactionalId })
    await expectRejection(async () => sleep(5000), 'took longer than its 2000 ms')
    await expectRejection(async () => transactions.abort(transactionalId), 'an operator aborted it')
    await expectRejection(
      async () => next.transaction(async (tx) => tx.send('debits', { value: 'next' })),
      'Another producer has “transfers”',
    )
    expect(await valuesOf(client, 'debits')).toEqual(['next'])
    await client.close()
  })
})

test('a new producer with the same transactional ID fences the old one', async () => {
  await onTestCluster(3, async ({ newClient }) => {
    const client = newClient()
    await client.admin.createTopic('debits', { partitions: 1 })
    const [zombie, next] = [
      client.producer({ transactionalId }),
      client.producer({ transactionalId }),
    ]
    const write = (value: string) => async (transaction: { send: typeof zombie.send }) => {
      await transaction.send('debits', { value })
    }
    const late = zombie.transaction(async (transaction) => {
      await transaction.send('debits', { value: 'zombie' })
      await next.transaction(write('next'))
      await transaction.send('debits', { value: 'zombie again' })
    })
    await expect(late).rejects.toMatchObject({ isRetriable: false })
    expect(await valuesOf(client, 'debits')).toEqual(['next'])
    await client.close()
  })
})

test('consume-transform-produce processes each record exactly once despite aborts', async () => {
  await onTestCluster(3, async ({ newClient }) => {
    const client = newClient()
    await client.admin.createTopic('orders', { partitions: 1 })
    await client.admin.createTopic('invoices', { partitions: 1 })
    const numbers = Array.from({ length: 12 }, (_, index) => String(index))
    const source = client.producer()
    for (const value of numbers) await source.send('orders', { value })
    const producer = client.producer({ transactionalId })
    const consumer = client.consumer({ group: 'billing', from: 'earliest' })
    const orders = client.topic('orders', { value: serde.string })
    let count = 0
    for await (const batch of consumer.batches(orders, { recordCountMax: 3 })) {
      const isFailing = count++ % 2 === 0
      await producer
        .transaction(async (transaction) => {
          transaction.commitOffsets(consumer)
          for (const order of batch) await transaction.send('invoices', { value: order.value })
          if (isFailing) throw new Error('no ink')
        })
        .catch((cause: unknown) => {
          expect(String(cause)).toContain('no ink')
        })
      if (!isFailing && [...batch].some(({ value }) => value === numbers.at(-1))) break
    }
    expect(consumer.committed({ topic: 'orders', partition: 0 })).toBe(numbers.length)
    await consumer.close()
    expect(await valuesOf(client, 'invoices')).toEqual(numbers)
    await client.close()
  })
})

test('records of a transaction that could not start are redelivered', async () => {
  await onTestCluster(3, async ({ cluster, newClient }) => {
    const { transport } = cluster.clientPorts()
    let isLoading = true
    const rejecting = wrapRequests(
      transport,
      (channel) => async (api, request, options) =>
        isLoading && api === 'init-producer-id'
          ? reject('COORDINATOR_LOAD_IN_PROGRESS', 'ask again')
          : channel.request(api, request, options),
    )
    const client = newClient()
    for (const name of ['orders', 'invoices'])
      await client.admin.createTopic(name, { partitions: 1 })
    const numbers = ['0', '1', '2']
    for (const value of numbers) await client.producer().send('orders', { value })
    const producer = newClient({}, { transport: rejecting }).producer({
      transactionalId,
      transactionTimeoutMs: 1000,
    })
    const consumer = client.consumer({ group: 'billing', from: 'earliest' })
    const orders = client.topic('orders', { value: serde.string })
    for await (const batch of consumer.batches(orders, { recordCountMax: 1 })) {
      const copying = producer.transaction(async (transaction) => {
        transaction.commitOffsets(consumer)
        for (const { value } of batch) await transaction.send('invoices', { value })
      })
      if (isLoading) await expect(copying).rejects.toMatchObject({ message: 'ask again' })
      else await copying
      isLoading = false
      if (batch.nextOffset === numbers.length) break
    }
    expect(await valuesOf(client, 'invoices')).toEqual(numbers)
    await client.close()
  })
})

test('a transaction fails after its partitions were lost, even if only a background commit saw the error', async () => {
  await onTestCluster(1, async ({ cluster, newClient, until }) => {
    // A new member commits its start offset.
    let wasRejected = false
    const transport = interceptResponses(cluster.clientPorts().transport, (api) => {
      if (wasRejected || api !== 'commit-offsets') return undefined
      wasRejected = true
      return reject('UNKNOWN_MEMBER_ID', 'join again')
    })
    const client = newClient({}, { transport })
    await client.admin.createTopic('orders', { partitions: 1 })
    await client.producer().send('orders', { value: 'tea' })
    const consumer = client.consumer({ group: 'billing', from: 'beginning' })
    const producer = client.producer({ transactionalId })
    for await (const batch of consumer.batches('orders')) {
      const copying = producer.transaction(async (transaction) => {
        transaction.commitOffsets(consumer)
        await until(() => wasRejected)
        for (const { value } of batch) await transaction.send('orders', { value })
      })
      await expect(copying).rejects.toMatchObject({ code: 'UNKNOWN_MEMBER_ID' })
      break
    }
    await client.close()
  })
})

test('rebalances in the middle of transactions cause no duplicates', async () => {
  await onTestCluster(3, async ({ newClient, sleep, until }) => {
    const client = newClient()
    await client.admin.createTopic('orders', { partitions: 6 })
    await client.admin.createTopic('invoices', { partitions: 1 })
    const numbers = Array.from({ length: 120 }, (_, index) => String(index).padStart(3, '0'))
    const source = client.producer()
    for (const value of numbers) await source.send('orders', { key: value, value })
    const orders = client.topic('orders', { value: serde.string })
    const stop = new AbortController()
    const runs: Promise<void>[] = []
    let doneCount = 0
    for (const name of ['one', 'two', 'three', 'four', 'five']) {
      const consumer = client.consumer({ group: 'billing', from: 'earliest' })
      const transaction = client.producer({ transactionalId: name })
      const run = consumer.run(
        orders,
        async ({ value }, { tx, attempt }) => {
          await tx.send('invoices', { value })
          await sleep(100)
          doneCount += 1
          if (value.endsWith('7') && attempt === 1) throw new Error('no ink')
        },
        { transaction, recordCountMax: 4, signal: stop.signal, retry: { attempts: 2 } },
      )
      runs.push(run.then(async () => consumer.close()))
      await sleep(1300)
    }
    await until(() => doneCount > numbers.length)
    await sleep(20_000)
    stop.abort()
    await Promise.all(runs)
    expect([...(await valuesOf(client, 'invoices'))].sort()).toEqual(numbers)
    await client.close()
  })
})

test('a record that exhausts its attempts in a transaction is dead-lettered, and its writes are discarded', async () => {
  await onTestCluster(1, async ({ newClient, sleep }) => {
    const client = newClient()
    for (const name of ['orders', 'invoices', 'dead']) {
      await client.admin.createTopic(name, { partitions: 1 })
    }
    const source = client.producer()
    for (const value of ['a', 'b', 'c']) await source.send('orders', { value })
    const stop = new AbortController()
    const run = client.consumer({ group: 'billing', from: 'earliest' }).run(
      client.topic('orders', { value: serde.string }),
      async ({ value }, { tx }) => {
        await tx.send('invoices', { value })
        if (value === 'b') throw new Error('no ink')
      },
      {
        transaction: client.producer({ transactionalId }),
        signal: stop.signal,
        retry: { attempts: 3 },
        deadLetter: 'dead',
      },
    )
    await sleep(5000)
    stop.abort()
    await run
    expect([await valuesOf(client, 'invoices'), await valuesOf(client, 'dead')]).toEqual([
      ['a', 'c'],
      ['b'],
    ])
    await client.close()
  })
})

test('a send outside a transaction, or a transaction without a transactional ID, is rejected', async () => {
  await onTestCluster(1, async ({ newClient }) => {
    const client = newClient()
    await client.admin.createTopic('debits', { partitions: 1 })
    const producer = client.producer({ transactionalId })
    await expect(producer.send('debits', { value: 'x' })).rejects.toThrow('producer.transaction(')
    await expect(client.producer().transaction(async () => Promise.resolve())).rejects.toThrow(
      'transactionalId',
    )
    await client.close()
  })
})

test('a backlog of slow records is split into transactions that finish before their timeout', async () => {
  await onTestCluster(3, async ({ newClient, sleep, until }) => {
    const client = newClient()
    await client.admin.createTopic('orders', { partitions: 1 })
    await client.admin.createTopic('invoices', { partitions: 1 })
    const numbers = Array.from({ length: 150 }, (_, index) => ({ value: String(index) }))
    await client.producer().sendMany('orders', numbers)
    const producer = client.producer({ transactionalId, transactionTimeoutMs: 2500 })
    const topicPartition = { topic: 'orders', partition: 0 }
    const consumer = client.consumer({ group: 'billing', from: 'earliest' })
    const orders = client.topic('orders', { value: serde.string })
    const running = consumer.run(
      orders,
      async ({ value }, { tx }) => {
        await sleep(30) // in total, they take about twice the transaction timeout
        await tx.send('invoices', { value })
      },
      { transaction: producer },
    )
    await until(() => consumer.assignment().length > 0)
    await until(() => consumer.committed(topicPartition) === numbers.length)
    await consumer.close()
    await running
    expect(await valuesOf(client, 'invoices')).toEqual(numbers.map(({ value }) => value))
    await client.close()
  })
})
