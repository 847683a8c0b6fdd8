/** Ways to make replicas diverge or lose records to corruption. */
import { corruptRecord } from '../../log/broker/corrupt-segments.ts'
import { type MirrorFixture } from '../../features/mirrors/mirror-fixture.ts'
import { divergeThird } from '../../node/rollback-fixture.ts'
import { type Failure } from './failure.ts'

export const scrubbing = { 'log.tail.cache.bytes': '0', 'log.scrub.interval.ms': '3000' }

/** Corrupts the second of three records of a new topic on broker 1, after `beforeCorruption`. */
export async function corruptFirstReplica(
  { brokers }: MirrorFixture,
  replicas: readonly number[],
  beforeCorruption?: () => void,
): Promise<void> {
  const id = await brokers.topic('t', replicas)
  for (const n of [0, 1, 2])
    await brokers.produce(1, id, { values: [`record-${n}-`.padEnd(100_000, 'x')] })
  await brokers.sleep(2500)
  beforeCorruption?.()
  corruptRecord(brokers, 1, 'record-1-')
}

export const replicaFailures: Readonly<
  Record<'diverged' | 'corrupt' | 'lost', readonly Failure[]>
> = {
  diverged: [
    {
      name: 'two disks were restored from older copies',
      alert: 'ReplicaDiverged',
      says: /lacks committed records.*broker 3 has offsets 1 to 1 of t-0/i,
      brokerCount: 3,
      provoke: async ({ brokers }) => divergeThird(brokers),
      repair: async ({ client }) =>
        client.admin.electLeaders([{ topic: 't', partition: 0 }], { unclean: true, replica: 3 }),
    },
  ],
  corrupt: [
    {
      name: 'the only intact copy is on a broker that is down',
      alert: 'ReplicaCorrupt',
      says: /not repaired yet: offsets \d to \d of t-0 on broker 1/,
      brokerCount: 3,
      settings: scrubbing,
      provoke: async (on) =>
        corruptFirstReplica(on, [1, 2], () => {
          on.brokers.cluster.stop(on.brokers.node(2), 'kill')
        }),
      repair: async ({ brokers }) => {
        brokers.cluster.start(brokers.node(2))
        await brokers.sleep(0)
      },
    },
  ],
  lost: [
    {
      name: 'the only replica has a flipped bit',
      alert: 'RecordsLost',
      says: /no replica has an intact copy: offsets 1 to 1 of t-0 on broker 1/,
      settings: scrubbing,
      provoke: async (on) => corruptFirstReplica(on, [1]),
      repair: async ({ brokers }) => {
        const partitions = [{ topicId: brokers.replica(1, 't')?.topicId, partition: 0, before: 2 }]
        await brokers.request(1, 'delete-records', { partitions, waitMsMax: 1000 } as never)
      },
    },
  ],
}
