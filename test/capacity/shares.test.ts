/**
 * A request counts against the share of the principal that sent it. The rows of `capacity.test.ts` fill the tables.
 * Here one principal's shares are treated as used up, and the purgatory as full.
 */
import { afterEach, expect, test, vi } from 'vitest'
import { FairShare } from '../../src/base/fair-share.ts'
import { offset, partitionIndex } from '../../src/base/id.ts'
import { Purgatory } from '../../src/log/partitions/purgatory.ts'
import { batchOf, withBrokers } from '../integration/log/broker/broker-fixture.ts'
import { onCluster } from '../integration/client/cluster-fixture.ts'

afterEach(() => {
  vi.restoreAllMocks()
})

function useUpShares(principal: string): void {
  vi.spyOn(Purgatory.prototype, 'hasCapacity').mockReturnValue(false)
  vi.spyOn(FairShare.prototype, 'admits').mockImplementation((each) => each !== principal)
}

test('a principal beyond its shares is throttled, and the others are served', async () => {
  const settings = {
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
  }
  await withBrokers(
    1,
    async (fixture) => {
      const topicId = await fixture.topic('t', [1])
      const partition = partitionIndex(0)
      for (const type of ['group', 'transaction'] as const)
        await fixture.request(1, 'find-coordinator', { type, keys: ['g'] })
      await fixture.sleep(2000)
      const groupId = 'g'
      const member = { groupId: 'h', memberId: 'm', memberEpoch: 0, topicNames: ['t'] }
      const requests = {
        produce: { acks: 'all', partitions: [{ topicId, partition, records: batchOf(['v']) }] },
        'delete-records': {
          waitMsMax: 100,
          partitions: [{ topicId, partition, offset: offset(0) }],
        },
        'commit-offsets': { groupId, partitions: [] },
        'fetch-offsets': { groupId, partitions: [] },
        'describe-groups': { groupIds: [groupId] },
        'list-groups': {},
        'consumer-group-heartbeat': { ...member, owned: [], rebalanceTimeoutMs: 1000 },
        'init-producer-id': { transactionalId: 'x' },
        'describe-transactions': { transactionalIds: ['x'] },
        'list-transactions': {},
        'create-topics': { topics: [{ name: 'u', configs: {} }], validateOnly: true },
      }
      const helloOf = (clientId: string) => ({
        protocolMin: 1,
        protocolMax: 1,
        clientId,
        features: [],
      })
      const throttled = async (principal: string): Promise<string[]> => {
        const apis: string[] = []
        for (const [api, request] of Object.entries(requests)) {
          const outcome = await fixture.request(1, api as never, request as never, {
            hello: helloOf(principal),
          })
          if (JSON.stringify(outcome).includes('THROTTLED')) apis.push(api)
          else expect(outcome, api).toMatchObject({ ok: true })
        }
        return apis
      }
      const fetch = async (principal: string, from: number) => {
        const startMs = fixture.nowMs()
        const partitions = [{ topicId, partition, fetchOffset: offset(from), bytesMax: 1000 }]
        const request = {
          waitMsMax: 500,
          bytesMin: 1,
          bytesMax: 1000,
          isolation: 'uncommitted',
          partitions,
        } as const
        const outcome = await fixture.request(1, 'fetch', request, { hello: helloOf(principal) })
        const hasRecords =
          outcome.ok && outcome.value.partitions.some(({ records }) => records.length > 0)
        return { hasRecords, hasWaited: fixture.nowMs() - startMs >= 400 }
      }
      useUpShares('User:ann')
      expect(await throttled('User:ann')).toEqual(Object.keys(requests))
      expect(await throttled('User:bob')).toEqual([])
      expect(await fetch('User:ann', 1)).toEqual({ hasRecords: false, hasWaited: false })
      expect(await fetch('User:bob', 1)).toEqual({ hasRecords: false, hasWaited: true })
      // A record in memory needs no share of the disk reads. After a restart it is only on disk.
      expect(await fetch('User:ann', 0)).toEqual({ hasRecords: true, hasWaited: false })
      const node = fixture.node(1)
      await node.node?.shutdown()
      fixture.cluster.stop(node, 'kill')
      fixture.cluster.start(node)
      await fixture.until(() => fixture.replica(1, 't')?.state.leader() !== undefined)
      await fixture.sleep(2000)
      expect(await fetch('User:bob', 1)).toEqual({ hasRecords: false, hasWaited: true })
      expect(await fetch('User:ann', 0)).toMatchObject({ hasRecords: false })
      expect(await fetch('User:bob', 0)).toEqual({ hasRecords: true, hasWaited: false })
    },
    settings,
  )
})

test('a request for the controller waits for its share, because Kafka’s admin clients do not retry it', async () => {
  await withBrokers(1, async (fixture) => {
    const hello = { protocolMin: 1, protocolMax: 1, clientId: 'User:ann', features: [] }
    useUpShares('User:ann')
    const request = { topics: [{ name: 't', configs: {} }], validateOnly: false }
    const waiting = fixture.request(1, 'create-topics', request, { hello })
    await fixture.sleep(2000)
    expect(fixture.replica(1, 't')).toBeUndefined()
    vi.restoreAllMocks()
    expect(await waiting).toMatchObject({ ok: true })
  })
})

test('a principal beyond its share of the registry waits, and the others are served', async () => {
  await onCluster(1, async ({ newClient, sleep }) => {
    await using ann = newClient({ clientId: 'User:ann' })
    await using bob = newClient({ clientId: 'User:bob' })
    await bob.admin.schemas.takeOver()
    const schema = { text: '"string"' }
    useUpShares('User:ann')
    const waiting = ann.admin.schemas.register('a', schema)
    await bob.admin.schemas.register('b', schema)
    await sleep(2000)
    expect(await bob.admin.schemas.list()).toMatchObject([{ subject: 'b' }])
    vi.restoreAllMocks()
    await waiting
  })
})
