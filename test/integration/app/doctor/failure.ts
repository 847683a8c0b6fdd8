/** A way to make a background duty fail on a simulated cluster, and the steps that several of them share. */
import { type MirrorFixture } from '../../features/mirrors/mirror-fixture.ts'
import { SimObjectStore } from '../../../../src/features/tiered-storage/sim/sim-object-store.ts'

export interface Failure {
  readonly name: string
  /** Without `Sluice`. */
  readonly alert: string
  /** Part of the finding. */
  readonly says: RegExp
  readonly brokerCount?: number
  readonly settings?: Readonly<Record<string, string>>
  /** The cluster has the topic `orders`, with one partition on the last broker. */
  readonly provoke: (on: MirrorFixture) => Promise<unknown>
  /** After this, the condition must no longer be reported. */
  readonly repair?: (on: MirrorFixture) => Promise<unknown>
}

export const orders = { type: 'topic', name: 'orders' } as const

export function keysOf({ brokers }: MirrorFixture, suffix: string): readonly string[] {
  return [...brokers.cluster.find(SimObjectStore).objects.keys()].filter((key) =>
    key.endsWith(suffix),
  )
}

export function setStore(
  { brokers }: MirrorFixture,
  fails: (operation: string, key: string) => boolean,
): void {
  brokers.cluster.find(SimObjectStore).faults = ({ operation, key }) =>
    fails(operation, key) ? 'refused' : undefined
}

export async function healStore(on: MirrorFixture): Promise<void> {
  setStore(on, () => false)
  return on.brokers.sleep(0)
}

export async function killLeaderOf({ brokers }: MirrorFixture, topic: string): Promise<void> {
  brokers.cluster.stop(brokers.node(await brokers.leaderOf(topic)), 'kill')
}

export async function send({ client }: MirrorFixture, delayMs?: number): Promise<void> {
  await using producer = client.producer()
  await producer.send('orders', { value: 'x', ...(delayMs !== undefined && { delayMs }) })
}
