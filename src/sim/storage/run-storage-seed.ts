/**
 * Runs one seed of the `storage` scenario on a single log directory. Actors append to, read, truncate and drop logs
 * while the process is killed, the machine loses power, and writes and syncs fail. After each recovery, every log is
 * read in full and compared with its model.
 */
import { seededRandom, type Random } from '../../base/random.ts'
import { StorageFault } from '../../engine/ports/fault.ts'
import { type LogDirectory } from '../../engine/storage/log-directory.ts'
import { type Violation } from '../checker/history.ts'
import { type SeedResult } from '../seed-result.ts'
import { type SimHost } from '../runtime/sim-scheduler.ts'
import { CompactedLog } from './compacted-log.ts'
import { crashPointsOf } from './crash-points.ts'
import { checkSegments } from './log-query-checks.ts'
import { readRecovered, LogModel } from './log-model.ts'
import { checkSharedRows } from './shared-rows.ts'
import { StorageActor } from './storage-actor.ts'
import { drawSettings, partition, StorageFixture, topicOf } from './storage-fixture.ts'

const roundCount = 7
const kib = 1024

export async function runStorageSeed(options: {
  readonly seed: number
  readonly host: SimHost
}): Promise<SeedResult> {
  const run = new StorageRun(options)
  return run.run()
}

type ProcessEnd = 'kill' | 'power' | 'close'

class StorageRun {
  readonly #seed: number
  readonly #random: Random
  readonly #fixture: StorageFixture
  readonly #models: readonly LogModel[]
  readonly #violations: Violation[] = []
  readonly #counts = new Map<string, number>()
  /** How the last process ended. After a power loss, `interval` logs may have lost any unsynced data. */
  #lastProcessEnd: ProcessEnd = 'close'
  #hadIoFault = false
  /** Whether the previous process was killed without a power loss. */
  #isSinceKill = false

  constructor(options: { readonly seed: number; readonly host: SimHost }) {
    this.#seed = options.seed
    this.#random = seededRandom(`storage ${options.seed}`)
    const { random } = this.#fork('settings')
    this.#fixture = new StorageFixture({
      ...options,
      settings: drawSettings(random),
    })
    this.#models = Array.from({ length: 1 + random.below(5) }, (_, index) => {
      const flush = random.chance(0.3) ? 'interval' : 'ack'
      return new LogModel(index, flush, this.#drawCompacted(index))
    })
  }

  #drawCompacted(index: number): CompactedLog | undefined {
    const { random } = this.#fork(`compacted ${index}`)
    return random.chance(0.3) ? new CompactedLog(random.chance(0.5)) : undefined
  }

  async run(): Promise<SeedResult> {
    const { scheduler } = this.#fixture
    try {
      await scheduler.run(async () => this.#rounds(), { eventCountMax: 2_000_000 })
    } catch (cause) {
      this.#report(cause instanceof Error ? (cause.stack ?? cause.message) : String(cause))
    }
    return {
      seed: this.#seed,
      eventCount: scheduler.eventCount(),
      traceHash: scheduler.traceHash(),
      violations: this.#violations,
      counts: Object.fromEntries(this.#counts),
      log: [],
    }
  }

  async #rounds(): Promise<void> {
    await this.#fixture.format()
    for (let round = 0; round < roundCount; round++) {
      const { random } = this.#fork(`round ${round}`)
      const directory = await this.#open(random)
      if (directory === undefined) continue
      await this.#compare(directory)
      if (this.#violations.length > 0) return
      await this.#round(directory, random)
    }
    this.#fixture.machine.disk.faults.clear()
    const directory = await this.#open(this.#random)
    if (directory !== undefined) await this.#compare(directory)
  }

  /** Opens the directory. Returns undefined if a crash interrupts the recovery. */
  async #open(random: Random): Promise<LogDirectory | undefined> {
    this.#fixture.machine.disk.faults.clear()
    if (!random.chance(0.2)) return this.#openAndClassify()
    const crashAtMs = random.next() * 15
    const opened = this.#openAndClassify()
    const directory = await Promise.race([opened, this.#after(crashAtMs)])
    if (directory !== undefined) return directory
    this.#count('crashes while opening')
    this.#end(random.chance(0.5) ? 'kill' : 'power')
    return undefined
  }

  /** Opens the directory, and counts the crash points that the last crash hit. */
  async #openAndClassify(): Promise<LogDirectory> {
    return this.#fixture.open(undefined, ({ files, stores }) => ({
      files,
      stores: {
        open: async (path, options) => {
          const store = await stores.open(path, options)
          for (const point of crashPointsOf(this.#fixture.rawContents())) this.#count(point)
          return store
        },
      },
    }))
  }

  async #round(directory: LogDirectory, random: Random): Promise<void> {
    const { disk } = this.#fixture.machine
    disk.latencyFactor = random.chance(0.2) ? 8 : 1
    const fault = random.next()
    const hasInjectedFault = fault < 0.29
    if (fault < 0.15)
      disk.faults.inject({ on: 'write', code: 'no-space', afterCount: random.below(60) })
    else if (fault < 0.22)
      disk.faults.inject({ on: 'sync', code: 'io', afterCount: random.below(60) })
    else if (fault < 0.29)
      disk.faults.inject({ on: 'write', code: 'io', afterCount: random.below(60) })
    const actors = this.#models.map(
      (model) =>
        new StorageActor({
          sleep: async (ms) => this.#fixture.sleep(ms),
          directory,
          model,
          random: random.fork(`actor ${model.index}`),
          segmentBytes: model.index % 2 === 0 ? 16 * kib : 1024 * kib,
          clock: this.#fixture.clock,
          count: (name) => {
            this.#count(name)
          },
          onViolation: (message) => {
            this.#report(message)
          },
          isMetadata: false,
        }),
    )
    const running = Promise.all(actors.map(async (actor) => actor.run()))
    const runningMs = random.next() * 400
    await this.#after(runningMs / 2)
    const removing = directory.removeStrays().catch(assertFault)
    await this.#after(runningMs / 2)
    const ending: ProcessEnd = random.chance(0.4) ? 'power' : random.chance(0.7) ? 'kill' : 'close'
    if (ending === 'close') {
      for (const actor of actors) actor.isStopped = true
      await Promise.all([running, removing])
      if (directory.state() === 'online') await this.#close(directory)
    }
    const state = directory.state()
    if (state !== 'online' && !hasInjectedFault)
      this.#report(`the directory is ${state} without an injected fault`)
    if (state === 'offline') this.#hadIoFault = true
    this.#count(directory.state())
    this.#end(ending === 'close' ? 'kill' : ending)
  }

  async #close(directory: LogDirectory): Promise<void> {
    try {
      await directory.close()
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      return
    }
    for (const model of this.#models) model.keepOnlyNewest()
    this.#count('clean closes')
  }

  #end(options: 'kill' | 'power'): void {
    if (options === 'power' && this.#isSinceKill)
      this.#count('killed, opened again, then power lost')
    this.#isSinceKill = options === 'kill'
    this.#lastProcessEnd =
      options === 'power' || this.#lastProcessEnd === 'power' ? 'power' : 'kill'
    if (options === 'power') this.#losePower()
    else this.#fixture.kill()
    this.#count(options)
  }

  #losePower(): void {
    const { disk } = this.#fixture.machine
    const before = disk.filePaths()
    this.#fixture.powerOff()
    const after = new Set(disk.filePaths())
    if (before.some((path) => !after.has(path))) this.#count('a new file’s name lost')
  }

  /** Checks that every log exists as expected and matches its model. */
  async #compare(directory: LogDirectory): Promise<void> {
    const { uncleanLogs } = directory.report
    for (const model of this.#models) {
      const topicId = topicOf(model.index)
      const log = directory.find(topicId, partition)
      const unclean = uncleanLogs.find((each) => each.topicId === topicId)
      if (unclean?.reason === 'corrupt' && !this.#hadIoFault)
        this.#report(`log ${model.index} was reported as corrupt`)
      if (unclean?.reason === 'interval') this.#count('interval, power lost')
      const found = log === undefined ? undefined : await readRecovered(log)
      const reason = model.check(found, unclean !== undefined)
      if (reason !== undefined) this.#report(`${reason} (after ${this.#lastProcessEnd})`)
      const problem = log && found && checkSegments(log, found.bytes)
      if (problem !== undefined) this.#report(`log ${model.index}: ${problem}`)
    }
    const problem = checkSharedRows(this.#fixture.rawContents().rows)
    if (problem !== undefined) this.#report(problem)
    await directory.acknowledgeReport()
    this.#hadIoFault = false
    this.#lastProcessEnd = 'close'
    this.#count('comparisons')
  }

  async #after(ms: number): Promise<undefined> {
    return new Promise((resolve) => {
      this.#fixture.scheduler.after(ms, () => {
        resolve(undefined)
      })
    })
  }

  #fork(name: string): { readonly random: Random } {
    return { random: this.#random.fork(name) }
  }

  #count(name: string): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1)
  }

  #report(message: string): void {
    this.#violations.push({ rule: 'storage', message })
  }
}

/** Writes in flight fail when the process ends or the directory is closed. */
function assertFault(cause: unknown): void {
  if (!(cause instanceof StorageFault)) throw cause
}
