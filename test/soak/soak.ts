/**
 * What the workloads of a soak run share: the cluster, its clients, and the loops in which they run. A loop survives
 * every error, so that one run can find several bugs. Writers stop first, and readers once they have caught up.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { join } from 'node:path'
import { type Client, type ClientOptions, SluiceError } from '../../src/app/sdk/index.ts'
import { present } from '../../src/base/assert.ts'
import { type Random, seededRandom } from '../../src/base/random.ts'
import { deadlineOf } from '../../src/client/cluster/deadline.ts'
import { requestAnyBroker } from '../../src/client/cluster/request-any-broker.ts'
import { quietClient } from '../chaos/clients/quiet-client.ts'
import { type ProcessCluster } from '../chaos/cluster/process-cluster.ts'
import { password } from '../chaos/cluster/security.ts'
import { DeadlineError, until } from '../chaos/until.ts'
import { sluice } from '../processes/command.ts'
import { type Findings, stallMsMax } from './findings.ts'
import { type SoakStore } from './object-store.ts'

/** Creates its topics and starts its loops. */
export type Workload = (soak: Soak) => Promise<void>

export interface SoakDeps {
  readonly cluster: ProcessCluster
  readonly store: SoakStore
  readonly findings: Findings
  readonly seed: string
  readonly durationMs: number
}

const retryPauseMs = 500

/**
 * The errors that no fault explains. Others can be permanent too: a member whose session has timed out cannot commit its
 * transaction, for example. If those repeat, the workload stalls.
 */
const bugCodes =
  /AUTH|CORRUPT|SERIALIZATION|UNSUPPORTED|OUT_OF_ORDER|UNKNOWN_SERVER|INVALID_(ARGUMENT|RECORD|REQUEST)/

export class Soak {
  readonly cluster: ProcessCluster
  readonly store: SoakStore
  readonly findings: Findings
  readonly durationMs: number
  /** A super user. */
  readonly operator: Client
  /** A user whose requests are checked against ACLs. It keeps its connections for the whole run. */
  readonly worker: Client
  /** The groups that exist throughout the run. */
  readonly groups: string[] = []
  readonly #seed: string
  readonly #writers = new Loops()
  readonly #readers = new Loops()

  constructor({ cluster, store, findings, seed, durationMs }: SoakDeps) {
    this.cluster = cluster
    this.store = store
    this.findings = findings
    this.durationMs = durationMs
    this.#seed = seed
    this.operator = newClient(cluster, 'admin')
    this.worker = newClient(cluster, 'worker')
  }

  /** Aborts when the writers are to stop. */
  get stopping(): AbortSignal {
    return this.#writers.stop.signal
  }

  random(name: string): Random {
    return seededRandom(`soak/${this.#seed}/${name}`)
  }

  /** Scales an interval of a long run down, so that a short run also has several of them. */
  scaled(intervalMs: number): number {
    return Math.round(intervalMs * Math.min(1, Math.max(0.15, this.durationMs / (20 * 60_000))))
  }

  /** Repeats `step` with pauses of `pauseMs` on average, which limits the request rate. */
  writer(name: string, pauseMs: number, step: (random: Random) => Promise<void>): void {
    const [random, pauses] = [this.random(name), this.random(`${name}/pauses`)]
    this.#writers.add(async (signal) => {
      await step(random).catch(this.#handlerOf(name))
      await sleep(pauseMs * (0.5 + pauses.next()), signal)
    })
  }

  /** Keeps `read` running. With `lifeMs`, its signal aborts after about that time, and it starts again. */
  reader(name: string, read: (signal: AbortSignal) => Promise<void>, lifeMs?: number): void {
    const random = this.random(name)
    this.#readers.add(async (stopping) => {
      const life = new AbortController()
      const end = (): void => {
        life.abort()
      }
      const timer =
        lifeMs === undefined ? undefined : setTimeout(end, lifeMs * (0.5 + random.next()))
      stopping.addEventListener('abort', end)
      await read(life.signal).catch(this.#handlerOf(name))
      clearTimeout(timer)
      stopping.removeEventListener('abort', end)
      await sleep(retryPauseMs, stopping)
    })
  }

  async stopWriters(): Promise<void> {
    await this.#writers.close()
  }

  async stopReaders(): Promise<void> {
    await this.#readers.close()
  }

  /** Polls until a value is available, and retries SDK errors. */
  async until<T>(what: string, poll: () => Promise<T | undefined>): Promise<T> {
    return until(what, stallMsMax, poll)
  }

  /** Repeats an idempotent call until it succeeds, or fails with `doneCode`. */
  async retry(what: string, call: () => Promise<unknown>, doneCode?: string): Promise<void> {
    await this.until(what, async () => {
      await call().catch((cause: unknown) => {
        if (!(cause instanceof SluiceError) || cause.code !== doneCode) throw cause
      })
      return true
    })
  }

  /** Waits until every node has applied the metadata changes so far. Brokers may come and go meanwhile. */
  async untilPropagated(): Promise<void> {
    let offset: number | undefined
    await this.until('every broker has the current metadata', async () => {
      offset ??= (await this.operator.admin.describeQuorum()).highWatermark
      return (await this.hasPropagated(offset)) || undefined
    })
  }

  /** Rejects if a broker does not respond. */
  async hasPropagated(offset: number): Promise<boolean> {
    const view = this.operator.connection()
    await this.operator.admin.describeCluster() // Discovers new brokers.
    for (const { id: to } of this.cluster.nodes) {
      const options = { to, deadline: deadlineOf(view.ports.clock, {}, 5000) }
      const response = await requestAnyBroker(view, 'metadata', { topics: 'none' }, options)
      if (response.metadataOffset < offset) return false
    }
    return true
  }

  async createTopic(
    name: string,
    partitions: number,
    config: Readonly<Record<string, string>> = {},
  ): Promise<void> {
    const options = { partitions, replicationFactor: 3, config, ifNotExists: true }
    await this.retry(`${name} is created`, async () => {
      await this.operator.admin.createTopic(name, options)
      await this.untilPropagated()
      await this.operator.admin.listOffsets(name, { type: 'latest' })
    })
  }

  /** Repeats a `sluice` command as the super user until it succeeds, and returns its output. A verification must pass at once. */
  async command(args: readonly string[], cluster = this.cluster): Promise<string> {
    const { directory } = present(cluster.security, 'a secured cluster')
    const env = {
      SLUICE_BOOTSTRAP: cluster.bootstrap,
      SLUICE_TLS_CA: join(directory, 'ca.pem'),
      SLUICE_USER: 'admin',
      SLUICE_PASSWORD: password,
    }
    const name = `sluice ${args.slice(0, 2).join(' ')}`
    return this.until(`${name} succeeds`, async () => {
      const { status, stdout, stderr } = await sluice(args, { env, limitMs: stallMsMax })
      if (status === 0) return stdout
      if (args.includes('verify')) throw new Error(`${name} failed: ${stdout}${stderr}`)
      this.findings.noteError(`${name}: exit status ${status}`, stderr.slice(-400))
      await pause(4 * retryPauseMs)
      return undefined
    })
  }

  /** Counts an error that a fault can explain. Any other error is a violation. */
  noteError(name: string, cause: unknown): void {
    const { findings } = this
    // Both the body of an `await using` block and its disposal have failed.
    if (cause instanceof SuppressedError)
      for (const one of [cause.suppressed, cause.error]) this.noteError(name, one)
    else if (cause instanceof DeadlineError)
      findings.violate('liveness', `${name}: ${cause.message}`)
    else if (!(cause instanceof SluiceError))
      findings.violate('run', `${name}: ${cause instanceof Error ? cause.stack : String(cause)}`)
    else if (cause.code === 'CANCELLED') return
    else if (!bugCodes.test(cause.code)) findings.noteError(`${name}: ${cause.code}`, cause.message)
    else findings.violate('client', `${name} failed with ${cause.code}: ${cause.message}`)
  }

  #handlerOf(name: string): (cause: unknown) => void {
    return (cause) => {
      this.noteError(name, cause)
    }
  }
}

class Loops {
  readonly stop = new AbortController()
  readonly #running: Promise<void>[] = []

  add(step: (signal: AbortSignal) => Promise<void>): void {
    const { signal } = this.stop
    const run = async (): Promise<void> => {
      while (!signal.aborted) await step(signal)
    }
    this.#running.push(run())
  }

  async close(): Promise<void> {
    this.stop.abort()
    await Promise.all(this.#running)
  }
}

function clientOptionsOf(cluster: ProcessCluster, user: string): ClientOptions {
  return present(cluster.security, 'a secured cluster').clientOptions(cluster.bootstrap, user)
}

export function newClient(cluster: ProcessCluster, user: string): Client {
  return quietClient(clientOptionsOf(cluster, user), user)
}

/** Resolves early if the signal aborts. */
export async function sleep(ms: number, signal: AbortSignal): Promise<void> {
  await pause(ms, undefined, { signal }).catch(() => undefined)
}
