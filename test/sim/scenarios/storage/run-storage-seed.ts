/**
 * Runs one seed of the `storage` scenario on a single log directory. Actors append to, read, truncate and drop logs
 * while the process is killed, the machine loses power, and file operations fail. After each recovery, every log is
 * read in full and compared with its model.
 */
import { seededRandom, type Random } from '../../../../src/base/random.ts'
import { StorageFault } from '../../../../src/ports/fault.ts'
import { type LogDirectory } from '../../../../src/log/storage/log-directory.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { type DiskFault, diskFaultCodes } from '../../../../src/testkit/sim/disk/sim-disk-faults.ts'
import { type SeedResult } from '../seed-result.ts'
import { type SimHost } from '../../../../src/testkit/sim/runtime/sim-scheduler.ts'
import { CompactedLog } from './compacted-log.ts'
import { crashPointsOf } from './crash-points.ts'
import { checkSegments } from './log-query-checks.ts'
import { readRecovered, LogModel } from './log-model.ts'
import { checkSharedRows } from './shared-rows.ts'
import { StorageActor } from './storage-actor.ts'
import { drawSettings, partition, StorageFixture, topicOf } from './storage-fixture.ts'
import { checkErasure } from './erasure-checks.ts'

const roundCount = 7
/** Long enough for a directory to reopen in place. */
const reopenMs = 1500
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
  /** How the last process ended. */
  #lastProcessEnd: ProcessEnd = 'close'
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
    // Whatever is only in the page cache must show in the last comparison.
    this.#end('power')
    const directory = await this.#openAndClassify()
    await this.#compare(directory)
    if (this.#violations.length > 0) return
    const problem = await checkErasure(this.#fixture, directory)
    if (problem !== undefined) this.#report(problem)
    this.#end('power')
    await this.#compare(await this.#openAndClassify())
  }

  /** Opens the directory. Returns undefined if a crash or a fault interrupts the recovery. */
  async #open(random: Random): Promise<LogDirectory | undefined> {
    this.#fixture.machine.disk.faults.clear()
    const faultRandom = random.fork('recovery fault')
    if (faultRandom.chance(0.1)) return this.#openWithFault(faultRandom)
    if (!random.chance(0.2)) return this.#openAndClassify()
    const crashAtMs = random.next() * 15
    const opened = this.#openAndClassify()
    const directory = await Promise.race([opened, this.#after(crashAtMs)])
    if (directory !== undefined) return directory
    this.#count('crashes while opening')
    this.#end(random.chance(0.5) ? 'kill' : 'power')
    return undefined
  }

  async #openWithFault(random: Random): Promise<undefined> {
    const hasFaultOccurred = this.#inject(drawFault(random, 12))
    await this.#openAndClassify().catch((cause: unknown) => {
      if (!(cause instanceof StorageFault) || !hasFaultOccurred()) throw cause
      this.#count('faults while opening')
    })
    this.#end('kill')
    return undefined
  }

  /** Schedules a fault. Returns a function that says whether it has failed an operation yet. */
  #inject(fault: DiskFault | undefined): () => boolean {
    const { faults } = this.#fixture.machine.disk
    const before = faults.failedCount()
    if (fault !== undefined) faults.inject(fault)
    return () => faults.failedCount() > before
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
    disk.cachedFraction = random.fork('page cache').below(3) / 2
    const fault = random.chance(0.45) ? drawFault(random, 60) : undefined
    const hasFaultOccurred = this.#inject(fault)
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
          hasFaultOccurred,
          isMetadata: false,
        }),
    )
    const running = Promise.all(actors.map(async (actor) => actor.run()))
    const runningMs = random.next() * 400
    await this.#after(runningMs / 2)
    const removing = directory.removeStrays().catch(assertFault)
    await this.#after(runningMs / 2)
    const ending: ProcessEnd = random.chance(0.4) ? 'power' : random.chance(0.7) ? 'kill' : 'close'
    if (fault !== undefined && hasFaultOccurred()) this.#count(`${fault.code} on ${fault.on}`)
    const waitsForReopening = hasFaultOccurred() && random.chance(0.5)
    if (ending === 'close' || waitsForReopening) {
      for (const actor of actors) actor.isStopped = true
      await Promise.all([running, removing])
    }
    if (waitsForReopening) {
      disk.faults.clear()
      await this.#after(reopenMs)
    }
    if (ending === 'close') await this.#close(directory, hasFaultOccurred)
    const state = directory.state()
    if (state !== 'online' && !hasFaultOccurred())
      this.#report(`the directory is ${state} without an injected fault`)
    if (state === 'offline' && fault?.code !== 'io' && fault?.code !== 'denied')
      this.#report('the directory is offline after a transient fault')
    this.#count(directory.state())
    this.#end(ending === 'close' ? 'kill' : ending)
  }

  async #close(directory: LogDirectory, hasFaultOccurred: () => boolean): Promise<void> {
    await directory.close()
    // The outcome of an operation that failed stays unknown.
    if (hasFaultOccurred()) return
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
    else this.#kill()
    this.#count(options)
  }

  #kill(): void {
    this.#fixture.kill()
    if (!this.#random.chance(0.3) || !this.#fixture.machine.disk.evictCleanPages()) return
    for (const model of this.#models) model.loseUnsynced('eviction')
    this.#count('pages evicted after a failed sync')
  }

  #losePower(): void {
    for (const model of this.#models) model.loseUnsynced('power')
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
      if (unclean?.reason === 'interval') this.#count('interval, power lost')
      const found = log === undefined ? undefined : await readRecovered(log)
      const reason = model.check(found, unclean)
      if (reason !== undefined) this.#report(`${reason} (after ${this.#lastProcessEnd})`)
      const problem = log && found && checkSegments(log, found.bytes)
      if (problem !== undefined) this.#report(`log ${model.index}: ${problem}`)
    }
    const problem = checkSharedRows(this.#fixture.rawContents().rows)
    if (problem !== undefined) this.#report(problem)
    await directory.acknowledgeReport()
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

/** Draws a fault that destroys no synced data. A shortage of descriptors may last. */
function drawFault(random: Random, afterCountMax: number): DiskFault {
  const afterCount = random.below(afterCountMax)
  if (random.chance(0.15))
    return { on: 'open', code: 'no-descriptors', afterCount, isPersistent: random.chance(0.7) }
  const operations = ['sync', 'sync', 'sync', 'write', 'write', 'open', 'read', 'name'] as const
  const on = operations[random.below(operations.length)] ?? 'sync'
  const codes = diskFaultCodes[on]
  return { on, code: codes[random.below(codes.length)] ?? 'io', afterCount }
}

/** Writes in flight fail when the process ends or the directory is closed. */
function assertFault(cause: unknown): void {
  if (!(cause instanceof StorageFault)) throw cause
}
