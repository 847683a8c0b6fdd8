/** Tests how a partition's state machine loads on a leader change, and reloads after truncation. */
import { expect, test } from 'vitest'
import { epoch, offset, partitionIndex, type Offset } from '../../../../src/base/id.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { openSimHost } from '../../../../src/host/system/sim-host.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type LeaderLog } from '../../../../src/log/state-machine/leader-log.ts'
import { StateMachineReplica } from '../../../../src/log/state-machine/state-machine-replica.ts'
import { type ReplicaLog } from '../../../../src/log/state-machine/replica-log.ts'
import {
  counterCodec,
  Counters,
  type CounterRecord,
} from '../../../sim/scenarios/counters/counter-state-machine.ts'
import { SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import { SimScheduler } from '../../../../src/testkit/sim/runtime/sim-scheduler.ts'

/** A log with one record per batch. The test controls its commits, leadership and truncation. */
class ScriptedReplica implements ReplicaLog {
  readonly partition = partitionIndex(0)
  readonly counts: number[] = []
  readonly reads: (readonly number[])[] = []
  committed = 0
  leaderLog: LeaderLog | undefined
  #lowestTruncation = Infinity
  #listener = (): void => undefined

  readonly isDropped = (): boolean => false
  readonly startOffset = (): Offset => offset(0)
  readonly endOffset = (): Offset => offset(this.counts.length)
  readonly highWatermark = (): Offset => offset(this.committed)
  readonly leadership = (): LeaderLog | undefined => this.leaderLog
  readonly retainTombstonesFrom = (): void => undefined
  readonly tombstonesRetained = async (): Promise<void> => Promise.resolve()

  readonly watch = (listener: () => void): void => {
    this.#listener = listener
  }

  readonly canResumeFrom = (end: Offset): boolean => {
    const lowest = this.#lowestTruncation
    this.#lowestTruncation = Infinity
    return end <= lowest && end <= this.counts.length
  }

  readonly read = async (from: Offset, upTo: Offset): Promise<readonly Uint8Array[]> => {
    this.reads.push([from, upTo])
    return Promise.resolve(
      this.counts.slice(from, upTo).map((count, index) =>
        encodeBatch({
          records: [
            { ...counterCodec.encode({ type: 'counter', name: 'c', count }), timestampMs: 1 },
          ],
          baseOffset: offset(from + index),
          leaderEpoch: epoch(1),
        }),
      ),
    )
  }

  truncateTo(end: number): void {
    this.counts.length = end
    this.#lowestTruncation = end
  }

  /** Makes this node the leader from the current log end. */
  lead(): void {
    this.leaderLog = {
      epoch: epoch(2),
      isLeader: () => this.leaderLog !== undefined,
      hasValidSession: () => true,
      rejection: () => undefined,
      propose: () => {
        throw new Error('nothing is appended here')
      },
    }
  }

  notifyChange(): void {
    this.#listener()
  }
}

test('a new leader is loading until its whole log is committed, then serves the latest state', async () => {
  const sim = new SimScheduler({ seed: 1, host: openSimHost() })
  const { clock, telemetry } = new SimMachine(sim, 'node').start().ports
  const log = new ScriptedReplica()
  const replica = new StateMachineReplica<Counters, CounterRecord>({
    log,
    clock,
    telemetry,
    plan: { topic: 'counters', createStateMachine: () => new Counters(), codec: counterCodec },
    changed: () => undefined,
  })
  const countNow = async (): Promise<unknown> => {
    log.notifyChange()
    await sleep(clock, 10)
    const shard = replica.shard()
    if (!shard.ok) return shard.code
    const outcome = await shard.value.execute(
      (counters) => counters.decide({ type: 'read', name: 'c' }, ''),
      { deadlineAtMs: clock.nowMs() + 1000 },
    )
    return outcome.ok ? outcome.value.count : outcome.code
  }
  await sim.run(async () => {
    const stop = new AbortController()
    const running = replica.run(stop.signal)
    log.counts.push(1, 2, 3)
    log.committed = 2
    expect(await countNow()).toBe('NOT_COORDINATOR')
    log.lead()
    expect(await countNow()).toBe('COORDINATOR_LOAD_IN_PROGRESS')
    log.committed = 3
    expect(await countNow()).toBe(3)
    // Another leader truncates the log and writes different records in their place.
    log.leaderLog = undefined
    log.truncateTo(1)
    log.counts.push(7, 8)
    expect(await countNow()).toBe('NOT_COORDINATOR')
    log.lead()
    expect(await countNow()).toBe(8)
    stop.abort()
    await running
  })
})

test('a follower replays many commits with one read, and a new leader does not wait for that', async () => {
  const sim = new SimScheduler({ seed: 1, host: openSimHost() })
  const { clock, telemetry } = new SimMachine(sim, 'node').start().ports
  const log = new ScriptedReplica()
  const replica = new StateMachineReplica<Counters, CounterRecord>({
    log,
    clock,
    telemetry,
    plan: { topic: 'counters', createStateMachine: () => new Counters(), codec: counterCodec },
    changed: () => undefined,
  })
  const commit = async (): Promise<void> => {
    log.committed = log.counts.push(log.counts.length + 1)
    log.notifyChange()
    await sleep(clock, 1)
  }
  await sim.run(async () => {
    const stop = new AbortController()
    const running = replica.run(stop.signal)
    await sleep(clock, 1)
    for (let index = 0; index < 20; index++) await commit()
    await sleep(clock, 600)
    expect(log.reads).toEqual([[0, 20]])
    await commit()
    log.lead()
    log.notifyChange()
    await sleep(clock, 1)
    expect(replica.shard().ok).toBe(true)
    stop.abort()
    await running
  })
})
