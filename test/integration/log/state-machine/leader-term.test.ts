/** Tests `LeaderTerm`: batching, read ordering, deadlines and unknown outcomes. */
import { queryObjects } from 'node:v8'
import { expect, test } from 'vitest'
import { epoch, offset } from '../../../../src/base/id.ts'
import { type Outcome, reject } from '../../../../src/protocol/core/api/error-code.ts'
import { decided, type KeyedRecord } from '../../../../src/log/state-machine/core/state-machine.ts'
import { openSimHost } from '../../../../src/host/system/sim-host.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type LeaderLog } from '../../../../src/log/state-machine/leader-log.ts'
import { LeaderTerm } from '../../../../src/log/state-machine/leader-term.ts'
import { SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import { SimScheduler } from '../../../../src/testkit/sim/runtime/sim-scheduler.ts'

/** An in-memory log whose batches commit only when the test says so. */
class ScriptedLog implements LeaderLog {
  readonly epoch = epoch(1)
  readonly batches: (readonly KeyedRecord[])[] = []
  isRejecting = false
  #end = 0
  readonly #settle: ((isCommitted: boolean) => void)[] = []

  readonly isLeader = (): boolean => true
  readonly hasValidSession = (): boolean => true
  readonly rejection = (): ReturnType<LeaderLog['rejection']> =>
    this.isRejecting ? reject('COORDINATOR_NOT_AVAILABLE', 'too few replicas') : undefined

  readonly propose: LeaderLog['propose'] = ({ records }) => {
    const baseOffset = offset(this.#end)
    this.#end += records.length
    this.batches.push([...records])
    const committed = new Promise<boolean>((resolve) => this.#settle.push(resolve))
    return { ok: true, baseOffset, committed }
  }

  /** Resolves all pending batches as committed or unknown. */
  settle(isCommitted: boolean): void {
    for (const settle of this.#settle.splice(0)) settle(isCommitted)
  }
}

/** A state machine that sums numbers. */
interface Fixture {
  readonly log: ScriptedLog
  readonly clock: Clock
  readonly term: LeaderTerm<number>
  readonly add: (number: number, deadlineAtMs?: number) => Promise<Outcome<number>>
  readonly read: () => Promise<Outcome<number>>
}

async function withFixture(work: (fixture: Fixture) => Promise<void>): Promise<void> {
  const sim = new SimScheduler({ seed: 1, host: openSimHost() })
  const { clock } = new SimMachine(sim, 'node').start().ports
  const log = new ScriptedLog()
  let sum = 0
  const term = new LeaderTerm<number>({
    log,
    clock,
    lingerMs: 5,
    endOffset: offset(0),
    encode: (number) => ({ value: new Uint8Array([number]) }),
    replay: (numbers) => {
      for (const number of numbers) sum += number
    },
    endedError: () => reject('NOT_COORDINATOR', 'over'),
  })
  await sim.run(async () =>
    work({
      log,
      clock,
      term,
      add: async (number, deadlineAtMs) =>
        term.execute(() => decided([number], sum + number), deadlineAtMs),
      read: async () => term.execute(() => decided([], sum)),
    }),
  )
}

test('concurrent requests share a batch, and later ones wait for its commit or 5 ms', async () => {
  await withFixture(async ({ log, clock, add }) => {
    const lengths = async (): Promise<readonly number[]> => {
      await sleep(clock, 1)
      return log.batches.map(({ length }) => length)
    }
    const results = [add(1), add(2)]
    expect(await lengths()).toEqual([2])
    results.push(add(3), add(4))
    expect(await lengths()).toEqual([2])
    log.settle(true)
    expect(await lengths()).toEqual([2, 2])
    results.push(add(5))
    expect(await lengths()).toEqual([2, 2])
    await sleep(clock, 5)
    expect(await lengths()).toEqual([2, 2, 1])
    log.settle(true)
    const sums = [1, 3, 6, 10, 15].map((value) => ({ ok: true, value }))
    expect(await Promise.all(results)).toEqual(sums)
  })
})

test('a read waits until the records that it depends on are committed', async () => {
  await withFixture(async ({ log, clock, add, read }) => {
    const added = add(7)
    let result: Outcome<number> | undefined
    const reading = read().then((outcome) => (result = outcome))
    await sleep(clock, 50)
    expect(result).toBeUndefined()
    log.settle(true)
    expect(await reading).toEqual({ ok: true, value: 7 })
    expect(await added).toEqual({ ok: true, value: 7 })
  })
})

test('with too few in-sync replicas, writes are rejected without effect and reads continue', async () => {
  await withFixture(async ({ log, add, read }) => {
    log.isRejecting = true
    expect(await add(7)).toMatchObject({ ok: false, code: 'COORDINATOR_NOT_AVAILABLE' })
    expect(await read()).toEqual({ ok: true, value: 0 })
    expect(log.batches).toEqual([])
  })
})

test('a write times out at its deadline but may still commit, and the term continues', async () => {
  await withFixture(async ({ log, clock, add, read }) => {
    expect(await add(7, clock.nowMs() + 100)).toMatchObject({ code: 'REQUEST_TIMED_OUT' })
    log.settle(true)
    await sleep(clock, 10)
    expect(await read()).toEqual({ ok: true, value: 7 })
  })
})

test('a batch with an unknown outcome fails its requests and ends the term', async () => {
  await withFixture(async ({ log, clock, add, read }) => {
    const [added, seen] = [add(7), read()]
    await sleep(clock, 10)
    log.settle(false)
    expect(await added).toMatchObject({ code: 'UNKNOWN_OUTCOME' })
    expect(await seen).toMatchObject({ code: 'NOT_COORDINATOR' })
    expect(await add(1)).toMatchObject({ code: 'NOT_COORDINATOR' })
  })
})

test('a term does not retain the requests of a committed batch', async () => {
  class Reply {
    readonly sum = 1
  }
  await withFixture(async ({ log, clock, term }) => {
    const isOk = async () => (await term.execute(() => decided([1], new Reply()))).ok
    const results = Array.from({ length: 10 }, isOk)
    await sleep(clock, 1)
    expect(queryObjects(Reply)).toBe(10)
    log.settle(true)
    await sleep(clock, 1)
    expect(queryObjects(Reply)).toBe(0)
    expect(await Promise.all(results)).not.toContain(false)
    expect(term.isActive()).toBe(true)
  })
})
