/** Programs at work while a cluster changes. All write to one topic, and each reads, commits and counts the records of all. */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type ClientOptions } from '../../src/app/sdk/index.ts'
import { until } from '../chaos/until.ts'
import { type Job } from './releases.ts'

/** The topic that all programs write to. */
export const loadTopic = 'numbers'

/** Handed to `program.ts` as its argument. */
export interface ProgramStart {
  /** Its client id, and the beginning of its keys, its group and its application. */
  readonly name: string
  /** The sources of its SDK. */
  readonly root: string
  readonly client: ClientOptions
  readonly topic: string
  /** Tells its records from those that an earlier process of this name wrote. */
  readonly life: number
  /** Where applications keep their stores. */
  readonly dir: string
}

export type ProgramOrder = Job | 'stop-writing' | 'close'

/** The records that each job of a program is done with. */
export type Progress = Record<Job, number> & { isWriting: boolean }

interface Program {
  readonly name: string
  readonly child: ChildProcess
  readonly jobs: Set<Job>
  progress: Progress | undefined
  output: string
}

const stillMsMax = 90_000
const env = { NODE_COMPILE_CACHE: join(tmpdir(), 'node-compile-cache'), ...process.env }

export class Load {
  readonly #dir: string
  #programs: Program[] = []
  #life = 1
  /** Records that programs wrote which have finished. */
  #writtenCount = 0
  /** Records that the group of each name has committed in earlier lives. */
  readonly #committed = new Map<string, number>()

  constructor(dir: string) {
    this.#dir = dir
  }

  /** Starts a program. It does nothing until it is given jobs. */
  async start(of: Pick<ProgramStart, 'name' | 'root' | 'client'>): Promise<void> {
    const start: ProgramStart = { ...of, topic: loadTopic, life: this.#life, dir: this.#dir }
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

  /** Gives a program those of these jobs that it does not do yet. */
  begin(name: string, jobs: readonly Job[]): void {
    for (const program of this.#programs.filter((each) => each.name === name))
      for (const job of jobs) {
        if (!program.jobs.has(job)) program.child.send(job)
        program.jobs.add(job)
      }
  }

  /** Waits until each job of each program is done with more records than now. */
  async goesOn(): Promise<void> {
    const before = this.#programs.map(({ progress }) => progress)
    await this.#until('every program goes on', () =>
      this.#programs.every(({ jobs, progress }, index) =>
        [...jobs].every((job) => (progress?.[job] ?? 0) > (before[index]?.[job] ?? 0)),
      ),
    )
  }

  /** Stops the writers, waits until every job is done with every record, and closes the programs. Resolves with the number of records. */
  async finish(): Promise<number> {
    const programs = this.#programs
    for (const { child } of programs) child.send('stop-writing')
    await this.#until('nobody writes', () =>
      programs.every((one) => one.progress?.isWriting === false),
    )
    for (const { progress } of programs) this.#writtenCount += progress?.write ?? 0
    const total = this.#writtenCount
    const doneBy = ({ name, progress }: Program, job: Job): number =>
      (progress?.[job] ?? 0) + (job === 'commit' ? (this.#committed.get(name) ?? 0) : 0)
    await this.#until(`every job is done with exactly ${total} records`, () =>
      programs.every((one) =>
        [...one.jobs].every((job) => job === 'write' || doneBy(one, job) === total),
      ),
    )
    for (const program of programs) {
      if (program.jobs.has('commit')) this.#committed.set(program.name, total)
      program.child.send('close')
      const [status] = (await once(program.child, 'close')) as [number | null]
      if (status !== 0) throw new Error(`${program.name} did not close well: ${program.output}`)
    }
    this.#programs = []
    this.#life += 1
    return total
  }

  [Symbol.dispose](): void {
    for (const { child } of this.#programs) child.kill('SIGKILL')
  }

  /** Rejects at once when a program has ended. */
  async #until(what: string, isSo: () => boolean): Promise<void> {
    const look = async (): Promise<true | undefined> => {
      const ended = this.#programs.find(
        ({ child }) => (child.exitCode ?? child.signalCode) !== null,
      )
      if (ended !== undefined) throw new Error(`the program ${ended.name} ended`)
      return Promise.resolve(isSo() || undefined)
    }
    await until(what, stillMsMax, look).catch((cause: unknown) => {
      const states = this.#programs.map(({ name, progress, output }) =>
        `${name}: ${JSON.stringify(progress)}\n${output}`.trimEnd(),
      )
      throw new Error([String(cause), ...states].join('\n'), { cause })
    })
  }
}
