/** Starts `client-program.ts`, and runs rounds in it. The process stays up between rounds, so later ones are warm. */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { stopChild } from '../child.ts'
import { registerCleanup } from '../cleanup.ts'
import { type Shape } from './orders.ts'

export interface ClientSpec {
  readonly client: 'sluice' | 'kafkajs' | 'platformatic' | 'grpc' | 'http'
  /** For `http`, the address of the HTTP port. */
  readonly bootstrap: string
  readonly topic: string
  /** `bytes` are values of 1 KiB without keys. The others are keyed orders of `shape`. */
  readonly format: 'bytes' | 'json' | 'avro'
  readonly shape?: Shape
  /** The last three read the topic from its beginning, in a new group. */
  readonly work: 'send' | 'send-many' | 'batches' | 'subscribe' | 'run'
  /** The records of one call of `send-many`, or the calls of `send` that are awaited together. */
  readonly callRecordCount: number
  readonly pendingCallCount: number
}

export interface RoundResult {
  /** A read is timed from its first record, which excludes the time to join the group. */
  readonly recordsPerSecond: number
  /** The client's CPU time per record. */
  readonly cpuMicros: number
}

const program = new URL('client-program.ts', import.meta.url)
const roundLimitMs = 300_000

export class ClientProcess {
  readonly #child: ChildProcess
  readonly #exited = new AbortController()
  readonly [Symbol.asyncDispose]: () => Promise<void>

  constructor(spec: ClientSpec) {
    // kafkajs sets a timer with a negative delay.
    const execArgv = ['--disable-warning=TimeoutNegativeWarning']
    this.#child = fork(program, [JSON.stringify(spec)], { execArgv })
    this.#child.on('exit', () => {
      this.#exited.abort(new Error(`the ${spec.client} client exited`))
    })
    this[Symbol.asyncDispose] = registerCleanup(async () => stopChild(this.#child, 5000))
  }

  async round(recordCount: number): Promise<RoundResult> {
    this.#child.send(recordCount)
    const signal = AbortSignal.any([this.#exited.signal, AbortSignal.timeout(roundLimitMs)])
    const [result] = (await once(this.#child, 'message', { signal })) as [RoundResult]
    return result
  }
}
