/** Checks that a log keeps its transaction state when it moves to another log directory of its broker. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { serde } from '../../../../src/client/serde.ts'
import { onCluster, type ClusterFixture } from '../cluster-fixture.ts'

/** Moves the log of `debits` to the other directory, then kills and restarts the broker so that it reloads the log. */
async function moveAndRestart({ cluster, newClient, until }: ClusterFixture): Promise<void> {
  const [broker] = cluster.nodes
  const node = present(broker, 'the broker')
  const directoryOf = (): string | undefined =>
    [...(node.node?.internals().hosted() ?? [])]
      .find(({ topicName }) => topicName === 'debits')
      ?.log.directory().path
  const path = directoryOf() === '/data' ? '/more' : '/data'
  const client = newClient()
  await client.admin.moveReplica({ broker: 1, topic: 'debits', partition: 0, path })
  await until(() => directoryOf() === path)
  await client.close()
  cluster.stop(node, 'kill')
  cluster.start(node)
  await until(() => directoryOf() === path)
}

test.each([
  { end: 'committed', shown: ['open', 'behind it'] },
  { end: 'aborted', shown: ['behind it'] },
])(
  'a transaction that is open while its log moves is $end afterwards',
  async ({ end, shown: visible }) => {
    await onCluster(
      1,
      async (fixture) => {
        const { newClient, sleep } = fixture
        const client = newClient()
        await client.admin.createTopic('debits', { partitions: 1 })
        const read = (): string[] => {
          const values: string[] = []
          const reading = async (): Promise<void> => {
            const consumer = client.consumer({ from: 'beginning' })
            const debits = client.topic('debits', { value: serde.string })
            for await (const { value } of consumer.subscribe(debits)) values.push(value)
          }
          reading().catch(() => undefined)
          return values
        }
        const producer = client.producer({ transactionalId: 'transfers' })
        const failing = async (value: string, work: () => Promise<void>): Promise<void> =>
          producer.transaction(async (tx) => {
            await tx.send('debits', { value })
            await work()
            if (value === 'lost' || end === 'aborted') throw new Error('no money')
          })
        await expect(failing('lost', async () => Promise.resolve())).rejects.toThrow('no money')
        const open = failing('open', async () => {
          await client.producer().send('debits', { value: 'behind it' })
          await moveAndRestart(fixture)
          const meanwhile = read()
          await sleep(5000)
          expect(meanwhile).toEqual([])
        })
        await open.catch((cause: unknown) => {
          expect(String(cause)).toContain('no money')
        })
        await moveAndRestart(fixture)
        const afterwards = read()
        await sleep(5000)
        expect(afterwards).toEqual(visible)
        await client.close()
      },
      { directories: ['/data', '/more'] },
    )
  },
)
