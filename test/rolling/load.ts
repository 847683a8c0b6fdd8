/**
 * Runs client programs while a cluster is being changed. All programs write to one topic, and each reads, commits and
 * counts the records of all programs.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type ClientOptions } from '../../src/app/sdk/index.ts'
import { until } from '../chaos/until.ts'

/** The kinds of work that a program does. */
export const allJobs = ['write', 'read', 'commit', 'stream', 'queue', 'schedule'] as const
export type Job = (typeof allJobs)[number]

/** The topic that all programs write to. */
export const loadTopic = 'numbers'

/** The JSON argument of `program.ts`. */
export interface ProgramStart {
  /** The client ID, and the prefix of the program's keys, group ID and application ID. */
  readonly name: string
  /** The root of the source tree whose SDK the program uses. */
  readonly root: string
  readonly client: ClientOptions
  readonly topic: string
  /** The number of programs that share the topic's write rate. Default 1. */
  readonly writerCount?: number
  /** Leaves the guarantee of Streams to the SDK, whose default was at-least-once up to 0.5.0. */
  readonly hasDefaultGuarantee?: true
  /** The incarnation, which distinguishes the program's records from those of an earlier process with the same name. */
  readonly life: number
  /** The directory for the state stores of Streams applications. */
  readonly dir: string
}

export type ProgramCommand = Job | 'stop-writing' | 'close'

/** The number of records that each job of a program has processed. */
export type Progress = Record<Job, number> & { isWriting: boolean }

interface Program {
  readonly name: string
  readonly child: ChildProcess
  readonly jobs: Set<Job>
  progress: Progress | undefined
  output: string
}

const stallMsMax = 90_000
const env = { NODE_COMPILE_CACHE: join(tmpdir(), 'node-compile-cache'), ...process.env }

export class Load {
  readonly #dir: string
  #programs: Program[] = []
  #incarnation = 1
  /** The number of records written by programs that have finished. */
  #writtenCount = 0
  /** The number of records that each consumer group and queue finished in earlier incarnations, by program name and job. */
  readonly #committed = new Map<string, number>()

  constructor(dir: string) {
    this.#dir = dir
  }

  /** Starts a program, which is idle until it is given jobs. */
  async start(of: Omit<ProgramStart, 'topic' | 'life' | 'dir'>): Promise<void> {
    const start: ProgramStart = { ...of, topic: loadTopic, life: this.#incarnation, dir: this.#dir }
    const child = fork(new URL('program.ts', import.meta.url), [JSON.stringify(start)], {
      env,
      execArgv: [],
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    })
    const program: Program = {
      name: of.name,
      child,
      jobs: new Set(),
      progress: undefined,
      output: '',
    }
    child.stderr?.on('data', (text: Buffer) => (program.output += text.toString()))
    child.on('message', (progress: Progress) => (program.progress = progress))
    this.#programs.push(program)
    await this.#until(`${of.name} runs`, () => program.progress !== undefined)
  }

  /** Starts those of the given jobs that the program is not yet running. */
  begin(name: string, jobs: readonly Job[]): void {
    for (const program of this.#programs.filter((each) => each.name === name))
      for (const job of jobs) {
        if (!program.jobs.has(job)) program.child.send(job)
        program.jobs.add(job)
      }
  }

  /** Waits until every job of every program has processed more records. */
  async waitForProgress(): Promise<void> {
    const before = this.#programs.map(({ progress }) => progress)
    await this.#until('every program makes progress', () =>
      this.#programs.every(({ jobs, progress }, index) =>
        [...jobs].every((job) => (progress?.[job] ?? 0) > (before[index]?.[job] ?? 0)),
      ),
    )
  }

  /**
   * Stops the writers, waits until every job has processed every record, and closes the programs. Returns the number of
   * records.
   */
  async finish(): Promise<number> {
    const programs = this.#programs
    for (const { child } of programs) child.send('stop-writing')
    await this.#until('every writer has stopped', () =>
      programs.every((one) => one.progress?.isWriting === false),
    )
    for (const { progress } of programs) this.#writtenCount += progress?.write ?? 0
    const total = this.#writtenCount
    const doneBy = ({ name, progress }: Program, job: Job): number =>
      (progress?.[job] ?? 0) + (this.#committed.get(`${name} ${job}`) ?? 0)
    await this.#until(`every job has processed exactly ${total} records`, () =>
      programs.every((one) =>
        [...one.jobs].every(
          (job) => job === 'write' || job === 'schedule' || doneBy(one, job) === total,
        ),
      ),
    )
    for (const program of programs) {
      for (const job of ['commit', 'queue'] as const)
        if (program.jobs.has(job)) this.#committed.set(`${program.name} ${job}`, total)
      program.child.send('close')
      const [status] = (await once(program.child, 'close')) as [number | null]
      if (status !== 0) throw new Error(`${program.name} did not exit cleanly: ${program.output}`)
    }
    this.#programs = []
    this.#incarnation += 1
    return total
  }

  [Symbol.dispose](): void {
    for (const { child } of this.#programs) child.kill('SIGKILL')
  }

  /** Waits for a condition, and rejects immediately if a program exits. */
  async #until(what: string, condition: () => boolean): Promise<void> {
    const check = async (): Promise<true | undefined> => {
      const exited = this.#programs.find(
        ({ child }) => (child.exitCode ?? child.signalCode) !== null,
      )
      if (exited !== undefined) throw new Error(`the program ${exited.name} exited`)
      return Promise.resolve(condition() || undefined)
    }
    await until(what, stallMsMax, check).catch((cause: unknown) => {
      const states = this.#programs.map(({ name, progress, output }) =>
        `${name}: ${JSON.stringify(progress)}\n${output}`.trimEnd(),
      )
      throw new Error([String(cause), ...states].join('\n'), { cause })
    })
  }
}
