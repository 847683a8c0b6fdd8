/**
 * The fixture for tests of scheduled delivery: a simulated cluster with a topic `jobs` and a consumer that records what
 * arrives in it.
 */
import { textOf } from '../../../../../src/base/bytes.ts'
import { type NewAcl } from '../../../../../src/client/admin/security-admin.ts'
import { type PortableClient } from '../../../../portable-client.ts'
import { type Producer } from '../../../../../src/client/producer/producer.ts'
import { onCluster, type ClusterFixture } from '../../../client/cluster-fixture.ts'

/** A record as the consumer received it. */
export interface Arrival {
  readonly value: string
  readonly partition: number
  readonly timestampMs: number
  /** The arrival time on the simulation clock. */
  readonly atMs: number
}

export interface ScheduleFixture extends ClusterFixture {
  readonly client: PortableClient
  readonly producer: Producer
  readonly arrivals: readonly Arrival[]
  readonly values: () => readonly string[]
  readonly wallMs: () => number
  /** Sets the wall clocks of all nodes this many ms ahead. */
  readonly setClocks: (aheadMs: number) => void
}

export const secured = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
}

export function acl(user: string, operation: NewAcl['operation'], name: string): NewAcl {
  return { principal: `User:${user}`, operation, resourceType: 'topic', name }
}

/** `__scheduled` has one partition unless `settings` overrides that. */
export async function onSchedule(
  nodeCount: number,
  work: (fixture: ScheduleFixture) => Promise<void>,
  settings: Readonly<Record<string, string>> = {},
): Promise<void> {
  const all = {
    'scheduled.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
    ...settings,
  }
  const run = async (fixture: ClusterFixture): Promise<void> => {
    const { cluster } = fixture
    const client = fixture.newClient()
    await client.admin.createTopic('jobs', { partitions: 2 })
    const arrivals: Arrival[] = []
    const read = async (): Promise<void> => {
      for await (const record of client.consumer({ from: 'earliest' }).subscribe('jobs')) {
        const { partition, timestampMs, value = new Uint8Array(0) } = record
        arrivals.push({ value: textOf(value), partition, timestampMs, atMs: fixture.nowMs() })
      }
    }
    const reading = read().catch(() => undefined)
    await work({
      ...fixture,
      client,
      producer: client.producer(),
      arrivals,
      values: () => arrivals.map(({ value }) => value),
      wallMs: cluster.clock.wallMs,
      setClocks: (aheadMs) => {
        for (const { machine } of cluster.nodes) machine.wallSkewMs = aheadMs
      },
    })
    await client.close()
    await reading
  }
  await onCluster(nodeCount, run, { settings: all, wallSkewMsMax: 0 })
}
