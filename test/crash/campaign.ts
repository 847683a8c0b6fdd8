/**
 * The driver of a crash campaign: a sequence of crash cycles on one log directory. Each cycle starts a worker, kills it
 * at a point chosen by the seed, and usually simulates a power loss. After each recovery, every log is compared with a
 * model built from the reports of earlier workers. The next worker loads its modules while the current one runs.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { type Readable, type Writable } from 'node:stream'
import { type Random, seededRandom } from '../../src/base/random.ts'
import { type Mutant } from '../sim/mutants/mutant.ts'
import { keepPower, losePower, type PowerLoss } from './power-loss/lose-power.ts'
import { type Message, readMessages } from './protocol.ts'
import { formatDirectory, configOf } from './campaign-config.ts'
import { CampaignModel } from './campaign-model.ts'
import { type CycleFaults, drawCycleFaults } from './cycle-faults.ts'
import { copyHot } from './hot-copy.ts'

export interface CampaignOptions {
  readonly seed: string
  readonly cycleCount: number
  /** The path of the compiled shim. Without it, workers are killed but no power loss is simulated. */
  readonly shim: string | undefined
  /** Loses power in the middle of writes in every cycle, to reach rare crash points. */
  readonly isAggressive?: boolean
  /** A bug to inject into the workers. */
  readonly mutant?: Pick<Mutant, 'file' | 'find' | 'replacement'>
  /** Ends the campaign after its current cycle. */
  readonly signal?: AbortSignal
}

export interface CampaignResult {
  readonly seed: string
  /** The first violation, with the cycle in which it was detected. */
  readonly violation: string | undefined
  readonly counts: ReadonlyMap<string, number>
}

/** Determines how a cycle ends. */
interface CyclePlan extends CycleFaults {
  /** The worker is stopped after this time, unless the shim kills it first at the call numbered `call`. */
  readonly workMs: number
  readonly call: number | undefined
  /** Delays that kill until a journal file is reused, which a random call rarely hits. */
  readonly awaitsReuse?: boolean
  /** The worker kills itself at the first journal group that has a direct write. */
  readonly tearsGroup?: boolean
  readonly isClosed: boolean
  readonly power: Pick<PowerLoss, 'bytes' | 'names'> | undefined
}

const root = new URL('../../', import.meta.url).pathname
/** A worker that is still running after this time is considered hung. */
const workerTimeoutMs = 30_000
const countedMsMax = 5000
/** Long enough for a directory to reopen in place after a fault. */
const reopenMs = 1400
const faultPollMs = 10
/** The approximate number of file system calls that opening the directory makes. */
const openingCalls = 90
const callsMax = 1200
const survivals = ['none', 'none', 'some', 'sectors', 'pages', 'all'] as const
const aggressiveSurvivals = ['some', 'sectors', 'pages'] as const
const nameSurvivals = ['none', 'some', 'all'] as const

/** Runs the cycles of one seed, and stops at the first violation. */
export async function runCampaign(options: CampaignOptions): Promise<CampaignResult> {
  const base = mkdtempSync(path.join(tmpdir(), 'sluice-crash-'))
  const campaign = new Campaign(options, base)
  let isKept = false
  try {
    const result = await campaign.run()
    // A seed does not fix the order of real I/O, so the files may be the only evidence.
    isKept = result.violation !== undefined && options.mutant === undefined
    return isKept ? { ...result, violation: `${result.violation}\nfiles kept in ${base}` } : result
  } finally {
    await campaign.close()
    if (!isKept) rmSync(base, { recursive: true, force: true })
  }
}

class Campaign {
  readonly #options: CampaignOptions
  readonly #random: Random
  readonly #path: string
  readonly #undoDirectory: string
  #model: CampaignModel
  /** The copy that replaces the directory before `dueCycle`. A hot one has no model. */
  #copy: { readonly dueCycle: number; readonly model?: CampaignModel } | undefined
  /** The model of the directory that a hot copy has replaced, until a worker has started to use that copy. */
  #beforeHotCopy: CampaignModel | undefined
  readonly #counts = new Map<string, number>()
  #boot = 1
  #next: Worker | undefined
  readonly #violations: string[] = []
  /** Whether the previous worker was killed without a power loss. */
  #wasKilledWithPower = false

  constructor(options: CampaignOptions, base: string) {
    const config = configOf(options.seed)
    this.#options = options
    this.#random = seededRandom(options.seed)
    this.#path = path.join(base, 'data')
    this.#undoDirectory = path.join(base, 'notes')
    this.#model = new CampaignModel(config)
  }

  async run(): Promise<CampaignResult> {
    const { seed, cycleCount, signal } = this.#options
    mkdirSync(path.join(this.#undoDirectory, 'kept'), { recursive: true })
    await formatDirectory(this.#path)
    for (let cycle = 0; cycle <= cycleCount + 1 && this.#violations.length === 0; cycle++) {
      if (signal?.aborted === true) break
      const isLast = cycle > cycleCount
      // In the last cycle, a copy would replace the torn group before any recovery has seen it.
      if (!isLast && this.#copy?.dueCycle === cycle) this.#restoreCopy(cycle, this.#copy.model)
      await this.#cycle(cycle, this.#planOf(cycle), isLast)
    }
    return { seed, violation: this.#violations[0], counts: this.#counts }
  }

  /** Kills the worker that was started in advance and never used. */
  async close(): Promise<void> {
    this.#next?.kill()
    await this.#next?.ended
  }

  #faultsOf(cycle: number): CycleFaults {
    const { shim, isAggressive = false } = this.#options
    return isAggressive
      ? {}
      : drawCycleFaults(this.#random.fork(`faults ${cycle}`), shim !== undefined)
  }

  /** Two extra cycles end every campaign: one tears a group, and the last only verifies the directory. */
  #planOf(cycle: number): CyclePlan {
    if (cycle === this.#options.cycleCount) return tearGroup
    if (cycle > this.#options.cycleCount) return verifyOnly
    const random = this.#random.fork(`plan ${cycle}`)
    const { shim, isAggressive = false } = this.#options
    const isClosed = random.chance(0.08) && !isAggressive
    const killsAtCall = !isClosed && (random.chance(0.6) || isAggressive)
    const call = 1 + (random.chance(0.3) ? random.below(openingCalls) : random.below(callsMax))
    const keepsPower = random.chance(0.35) && !isAggressive
    const survival = isAggressive ? aggressiveSurvivals : survivals
    const bytes = survival[random.below(survival.length)] ?? 'none'
    const names = nameSurvivals[random.below(nameSurvivals.length)] ?? 'none'
    const workMs = 10 + random.below(killsAtCall ? 500 : 150)
    const faults = this.#faultsOf(cycle)
    if (faults.fault !== undefined) {
      // The power usually stays on, so that the next recovery reads the pages of a failed sync.
      const power = random.chance(0.2) ? { bytes, names } : undefined
      return {
        ...faults,
        workMs: random.chance(0.3) ? reopenMs : random.below(50),
        call: undefined,
        isClosed: random.chance(0.3),
        power,
      }
    }
    // A journal group that is only in the page cache must be lost before a checkpoint makes it unnecessary.
    if (cycle > 0 && this.#faultsOf(cycle - 1).fault?.on === 'sync' && faults.copy === undefined)
      return {
        ...faults,
        workMs: 0,
        call: undefined,
        isClosed: false,
        power: { bytes: 'none', names },
      }
    const isCounted = killsAtCall && shim !== undefined && faults.copy !== 'hot'
    return {
      ...faults,
      // A call count is independent of the host's load, provided that the time limit is generous.
      workMs: isCounted ? countedMsMax : workMs,
      call: isCounted ? call * (random.chance(0.5) ? 1 : -1) : undefined,
      awaitsReuse: isAggressive && bytes === 'sectors',
      isClosed,
      power: keepsPower || shim === undefined ? undefined : { bytes, names },
    }
  }

  async #cycle(cycle: number, plan: CyclePlan, isLast: boolean): Promise<void> {
    const worker = this.#next ?? this.#start(plan)
    this.#next = isLast ? undefined : this.#start(this.#planOf(cycle + 1))
    const timers: NodeJS.Timeout[] = []
    const seen = { isOpen: false, isClosed: false, failure: '' }
    const faultMarker = path.join(this.#undoDirectory, 'failed')
    rmSync(faultMarker, { recursive: true, force: true })
    if (plan.copy === 'cold') await this.#takeCopy(cycle, 'cold')
    let copying = Promise.resolve()
    const receive = (message: Message): void => {
      if (message.type === 'opened') {
        seen.isOpen = true
        this.#compare(message)
        if (this.#violations.length > 0) worker.kill()
        worker.send('go')
        const end = (): void => {
          if (plan.isClosed) worker.send('stop')
          else worker.kill()
        }
        const copyAndEnd = (): void => {
          copying = this.#takeCopy(cycle, 'hot').finally(end)
        }
        // However slow the host is, the time counts from the fault, or from the first use of a hot copy.
        const awaitFault = (leftMs: number): void => {
          const isPending =
            this.#beforeHotCopy !== undefined ||
            (plan.fault !== undefined && !existsSync(faultMarker))
          if (isPending && leftMs > 0)
            timers.push(setTimeout(awaitFault, faultPollMs, leftMs - faultPollMs))
          else timers.push(setTimeout(plan.copy === 'hot' ? copyAndEnd : end, plan.workMs))
        }
        awaitFault(countedMsMax)
      } else if (message.type === 'closed') seen.isClosed = true
      else if (message.type === 'failed') seen.failure = message.message
      else this.#receive(message)
    }
    timers.push(
      setTimeout(() => {
        this.#violated('the worker hangs')
        worker.kill()
      }, workerTimeoutMs),
    )
    worker.send(
      JSON.stringify({
        path: this.#path,
        seed: this.#options.seed,
        cycle,
        bootId: `boot ${this.#boot}`,
        clockOffsetMs: plan.clockOffsetMs ?? 0,
        faultMarker: plan.fault && faultMarker,
        isHotCopy: this.#beforeHotCopy !== undefined,
        tearsGroup: plan.tearsGroup ?? false,
        flushes: this.#model.logs.map(({ flush }) => flush),
        compactedTo: this.#model.logs.map(({ compacted }) => compacted?.compactedTo ?? null),
      }),
    )
    await readMessages(worker.reports, receive)
    const end = await worker.ended
    for (const timer of timers) clearTimeout(timer)
    await copying
    const hasFaultOccurred = existsSync(faultMarker)
    if (hasFaultOccurred) this.#count(`failed ${plan.fault?.on ?? ''}s`)
    if (seen.isOpen && plan.clockOffsetMs !== undefined) this.#count('wrong clocks')
    if (seen.failure !== '') {
      if (!hasFaultOccurred) this.#onUnusable(cycle, seen.failure)
    } else if (end !== 'SIGKILL' && !seen.isClosed) this.#violated(`the worker exited with ${end}`)
    this.#count(
      seen.isClosed ? 'clean stops' : seen.isOpen ? 'kills while running' : 'kills while opening',
    )
    if (seen.isClosed && !hasFaultOccurred)
      this.#model.forEachLog((log) => {
        log.keepOnlyNewest()
      })
    const [violation] = this.#violations
    if (violation !== undefined)
      this.#violations[0] = `${violation} (cycle ${cycle}) ${worker.errors()}`
    else if (plan.power === undefined) keepPower({ root: this.#path, notes: this.#undoDirectory })
    else this.#losePower(cycle, plan.power)
    this.#wasKilledWithPower = plan.power === undefined && !seen.isClosed
  }

  async #takeCopy(cycle: number, kind: 'cold' | 'hot'): Promise<void> {
    if (this.#copy !== undefined || this.#beforeHotCopy !== undefined) return
    this.#copy = { dueCycle: cycle + 2, ...(kind === 'cold' && { model: this.#model.copy() }) }
    const to = `${this.#path}.copy`
    if (kind === 'cold') cpSync(this.#path, to, { recursive: true })
    else await copyHot(this.#path, to, this.#random.fork(`copy ${cycle}`))
  }

  #restoreCopy(cycle: number, model: CampaignModel | undefined): void {
    this.#copy = undefined
    this.#replaceDirectory(cycle, 'copy', model ?? this.#model)
    if (model === undefined) this.#beforeHotCopy = this.#model.copy()
    this.#count(model === undefined ? 'hot copies' : 'cold copies')
  }

  /** Without a failed call, only a hot copy may be rejected. The directory that it replaced is then put back. */
  #onUnusable(cycle: number, message: string): void {
    const model = this.#beforeHotCopy
    if (model === undefined || !/sluice format|offsets? \d+.* of topic/.test(message)) {
      this.#violated(`the directory is unusable: ${message}`)
      return
    }
    this.#beforeHotCopy = undefined
    this.#replaceDirectory(cycle, 'replaced', model)
    this.#count('hot copies rejected')
  }

  /** Reboots first, because the undo log refers to the files of the current directory. */
  #replaceDirectory(cycle: number, source: 'copy' | 'replaced', model: CampaignModel): void {
    this.#model = model
    this.#losePower(cycle, { bytes: 'all', names: 'all' })
    renameSync(this.#path, `${this.#path}.old`)
    renameSync(`${this.#path}.${source}`, this.#path)
    rmSync(`${this.#path}.replaced`, { recursive: true, force: true })
    renameSync(`${this.#path}.old`, `${this.#path}.replaced`)
  }

  #losePower(cycle: number, power: Pick<PowerLoss, 'bytes' | 'names'>): void {
    const lost = losePower({
      root: this.#path,
      notes: this.#undoDirectory,
      journaled: ['table'],
      random: this.#random.fork(`power ${cycle}`),
      ...power,
    })
    this.#boot += 1
    this.#model.forEachLog((log) => {
      log.loseUnsynced('power')
    })
    if (this.#wasKilledWithPower) this.#count('killed, opened again, then power lost')
    if (lost.names > 0) this.#count('a new file’s name lost')
    this.#count('power losses')
    this.#count('writes lost', lost.writes)
    this.#count('names lost', lost.names)
  }

  #start({ call, awaitsReuse = false, fault }: CyclePlan): Worker {
    const { shim, mutant } = this.#options
    return new Worker({
      ...(mutant !== undefined && { SLUICE_SIM_MUTANT: JSON.stringify(mutant) }),
      ...(shim !== undefined && {
        LD_PRELOAD: shim,
        SLUICE_POWER_ROOT: this.#path,
        SLUICE_POWER_NOTES: this.#undoDirectory,
        ...(call !== undefined &&
          (awaitsReuse
            ? { SLUICE_POWER_REUSE: String(Math.abs(call)) }
            : { SLUICE_POWER_CUT: String(call) })),
        ...(fault !== undefined && { SLUICE_POWER_FAIL: fault.setting }),
      }),
    })
  }

  #compare(opened: Extract<Message, { type: 'opened' }>): void {
    const isHotCopy = this.#beforeHotCopy !== undefined
    this.#violations.push(
      ...(isHotCopy ? this.#model.adoptHotCopy(opened) : this.#model.compare(opened)),
    )
    for (const { reason } of opened.report.uncleanLogs)
      if (reason === 'interval') this.#count('interval, power lost')
    this.#count('comparisons')
  }

  #receive(message: Exclude<Message, { type: 'opened' | 'closed' | 'failed' }>): void {
    if (message.type === 'violated') this.#violated(message.message)
    else if (message.type === 'did') this.#count(message.what)
    else {
      this.#beforeHotCopy = undefined
      this.#model.apply(message.log, message.event)
    }
  }

  #violated(violation: string): void {
    this.#violations.push(violation)
  }

  #count(what: string, by = 1): void {
    this.#counts.set(what, (this.#counts.get(what) ?? 0) + by)
  }
}

const tearGroup: CyclePlan = {
  workMs: countedMsMax,
  call: undefined,
  tearsGroup: true,
  isClosed: false,
  power: undefined,
}
const verifyOnly: CyclePlan = { workMs: 1, call: undefined, isClosed: true, power: undefined }

/** The driver's handle to a worker process. */
class Worker {
  readonly #process: ChildProcess
  /** Resolves with the worker's exit signal or status. */
  readonly ended: Promise<string>
  readonly reports: Readable
  readonly #commands: Writable
  #errors = ''

  constructor(environment: Readonly<Record<string, string>>) {
    const injectArgs =
      'SLUICE_SIM_MUTANT' in environment
        ? ['--import', path.join(root, 'test/sim/mutants/inject.ts')]
        : []
    const child = spawn(process.execPath, [...injectArgs, `${root}test/crash/worker.ts`], {
      stdio: ['pipe', 'ignore', 'pipe', 'pipe'],
      env: {
        PATH: process.env['PATH'],
        NODE_COMPILE_CACHE: path.join(tmpdir(), 'node-compile-cache'),
        UV_USE_IO_URING: '0',
        ...environment,
      },
    })
    this.#process = child
    const { stdin, stderr } = child
    if (stdin === null || stderr === null) throw new Error('the worker has no pipes')
    this.#commands = stdin
    // The worker may exit before it has read its commands.
    stdin.on('error', () => undefined)
    stderr.on('data', (chunk: unknown) => {
      this.#errors = (this.#errors + String(chunk)).slice(-4000)
    })
    this.reports = child.stdio[3] as Readable
    this.ended = new Promise((resolve) => {
      child.on('close', (status, signal) => {
        resolve(signal ?? String(status))
      })
    })
  }

  send(line: string): void {
    this.#commands.write(`${line}\n`)
  }

  kill(): void {
    this.#process.kill('SIGKILL')
  }

  errors(): string {
    return this.#errors.trim()
  }
}
