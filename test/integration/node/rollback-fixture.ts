/** Steps for tests that restore directories of simulated nodes from older copies. */
import { expect } from 'vitest'
import { textOf } from '../../../src/base/bytes.ts'
import { type TopicId } from '../../../src/base/id.ts'
import { forEachBatch } from '../../../src/protocol/core/record/batch-header.ts'
import { RecordCursor } from '../../../src/protocol/core/record/batch-reader.ts'
import { readBatches } from '../../sim/scenarios/cluster/final-state.ts'
import { DirectoryCopy } from '../../sim/scenarios/disk/directory-copy.ts'
import { type BrokerFixture } from '../log/broker/broker-fixture.ts'

/** Longer than it takes until every node has stored what it knows of the others. */
export const checkpointMs = 4000

export function copyOf(on: BrokerFixture, id: number, directories = ['/data']): DirectoryCopy {
  return new DirectoryCopy(on.node(id).machine.disk, directories)
}

export async function stop(on: BrokerFixture, ids: readonly number[], how = 'kill'): Promise<void> {
  for (const id of ids) {
    if (how === 'shutdown') await on.node(id).node?.shutdown()
    on.cluster.stop(on.node(id), how === 'power-loss' ? how : 'kill')
  }
}

export async function start(on: BrokerFixture, ids: readonly number[], pauseMs = 0): Promise<void> {
  for (const [index, id] of ids.entries()) {
    if (index > 0) await on.sleep(pauseMs)
    on.cluster.start(on.node(id))
  }
}

/** The running broker that leads the topic's only partition. */
export function leaderOf(on: BrokerFixture, topic: string): number | undefined {
  const ids = on.cluster.nodes.filter((node) => on.isRunning(node)).map(({ planned }) => planned.id)
  return ids.find((id) => on.replica(id, topic)?.state.leader() !== undefined)
}

/** Waits until the leader has exactly this ISR, and returns the leader. */
export async function inSync(
  on: BrokerFixture,
  topic: string,
  ids: readonly number[],
): Promise<number> {
  const isrOf = (): readonly number[] | undefined => {
    const leader = leaderOf(on, topic)
    if (leader === undefined || !ids.every((id) => on.isRunning(on.node(id)))) return undefined
    return on
      .replica(leader, topic)
      ?.state.registration()
      ?.isr.toSorted((a, b) => a - b)
  }
  for (let left = 600; left > 0 && isrOf()?.join() !== ids.join(); left--) await on.sleep(100)
  expect(isrOf()).toEqual(ids)
  return leaderOf(on, topic) ?? 0
}

/** Writes one record once these replicas are in sync. */
export async function write(
  on: BrokerFixture,
  topic: string,
  ids: readonly number[],
  value: string,
): Promise<void> {
  const leader = await inSync(on, topic, ids)
  const topicId = on.replica(leader, topic)?.topicId as TopicId
  expect(await on.produce(leader, topicId, { values: [value] })).not.toHaveProperty('error')
}

/** The values in a broker's log. */
export async function valuesOn(
  on: BrokerFixture,
  id: number,
  topic: string,
): Promise<readonly string[]> {
  const log = on.replica(id, topic)?.log
  const bytes = log === undefined ? new Uint8Array() : await readBatches(log, log.endOffset())
  const values: string[] = []
  forEachBatch(bytes, (at) => {
    const cursor = new RecordCursor().open(bytes, at)
    while (cursor.next()) values.push(textOf(cursor.view().value() ?? new Uint8Array()))
  })
  return values
}

/** Rolls back two of three replicas of the topic `t`, and starts the third only after they have elected a leader. */
export async function divergeThird(on: BrokerFixture): Promise<void> {
  await on.topic('t', [1, 2, 3], { 'retention.ms': '-1' })
  await write(on, 't', [1, 2, 3], 'old')
  const copies = [copyOf(on, 1), copyOf(on, 2)]
  await write(on, 't', [1, 2, 3], 'new')
  await on.sleep(checkpointMs)
  await stop(on, [1, 2, 3])
  for (const copy of copies) copy.restore()
  await start(on, [1, 2])
  await inSync(on, 't', [1, 2])
  await start(on, [3])
}

/** Chooses the replica of `t` whose log continues. */
export async function electReplica(on: BrokerFixture, replica: number): Promise<void> {
  const partitions = [{ topic: 't', partition: 0 }]
  const request = { partitions, isUnclean: true, replica } as never
  expect(await on.request(3, 'elect-leaders', request)).toMatchObject({ ok: true })
  await inSync(on, 't', [1, 2, 3])
}
