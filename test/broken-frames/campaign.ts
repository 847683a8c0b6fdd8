/**
 * Fuzzes a dedicated broker with malformed Kafka frames: every request type, in every supported version, with every
 * kind of mutation. A malformed frame may affect only the connection that sent it.
 */
import { readFileSync } from 'node:fs'
import { MalformedBytesError } from '../../src/base/bytes.ts'
import { int32At } from '../../src/base/big-endian.ts'
import { type Random, seededRandom } from '../../src/base/random.ts'
import { logFileOf } from '../../src/app/local-cluster/node-process.ts'
import { apiVersionsApi } from '../../src/protocol/kafka/core/schemas/cluster.ts'
import { codecOf, isFlexible } from '../../src/protocol/kafka/core/codecs.ts'
import { kafkaApis } from '../../src/protocol/kafka/core/apis/table.ts'
import { WireReader } from '../../src/protocol/kafka/core/reader.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'
import {
  type RequestHeader,
  type Mutation,
  mutationNames,
  breakFrame,
  type Frame,
  versionsOf,
} from './frames.ts'
import { Bystander } from './bystander.ts'
import { HeapMeter } from './heap-meter.ts'
import { brokenTopics, RequestGenerator } from './request-generator.ts'
import { type SendOutcome, Sender } from './sender.ts'

export interface CampaignOptions {
  readonly seed: string
  /** A round sends every request type in every version with every mutation. */
  readonly roundCount: number
  /** Sends only every Nth frame of a round. Default: 1. */
  readonly stride?: number
}

/** The result of a campaign. */
export interface CampaignResult {
  readonly frameCount: number
  readonly responseCount: number
  readonly bystanderCount: number
  /** The broker's heap usage after the first round and after the last, measured after garbage collection. */
  readonly heapMib: readonly [number, number]
  /** The failures that were found, each with the frame that caused it. */
  readonly problems: readonly string[]
}

/** Heap growth beyond this is a leak. Compiled code and the groups and topics that clients create account for some. */
const growthMibMax = 12
const rejectionEvent = 'connection-rejected'
const logLinesShown = 20
const senderCount = 8
const problemCountMax = 20
/** How long to wait for a response to a malformed frame before sending the next frame. */
const malformedTimeoutMs = 300
const responseTimeoutMs = 60_000
/** Requests that may get no response: a Produce with acks=0, and requests that wait for other group members. */
const mayNotRespond = new Set(['Produce', 'JoinGroup', 'SyncGroup'])
/** These mutations change the header, so the broker may respond in another version or for another API. */
const changesHeader = new Set<Mutation>(['a wrong header', 'an unknown version', 'noise'])

/** Runs the campaign, and reports one line of progress per round. */
export async function sendBrokenFrames(
  options: CampaignOptions,
  report: (line: string) => void,
): Promise<CampaignResult> {
  const settings = [
    ...['group.initial.rebalance.delay.ms=0', 'log.cleaner.enable=false'],
    // Keeps the broker from being fenced when the host is under load.
    'broker.session.timeout.ms=60000',
    // The cache would keep every batch of the bystander, which looks like a leak.
    'log.tail.cache.bytes=0',
    // Moves records from the journal to segment files and keeps them there, so that fetches read the disk.
    ...['log.roll.ms=500', 'log.retention.check.interval.ms=500', 'log.retention.ms=-1'],
    ...['offsets.topic.num.partitions=4', 'transaction.state.log.num.partitions=4'],
  ]
  using heap = new HeapMeter()
  await using running = await startTemporaryCluster({ nodeCount: 1, set: settings, env: heap.env })
  const [node] = running.status.nodes
  const port = Number(node?.grpc?.split(':').at(-1))
  await using bystander = await Bystander.open(port)
  const campaign = new Campaign(port, bystander, seededRandom(options.seed))
  const readLog = (): string => readFileSync(logFileOf(node?.dir ?? ''), 'utf8')
  let firstHeapMib: number | undefined
  for (let round = 1; round <= options.roundCount && campaign.problems.length === 0; round++) {
    await bystander.createTopics(brokenTopics)
    await campaign.sendRound(options.stride ?? 1).catch((cause: unknown) => {
      const lines = [`Round ${round} of seed ${options.seed} failed.`, ...errorsIn(readLog())]
      throw new Error(lines.join('\n'), { cause })
    })
    firstHeapMib ??= await heap.liveMib(running)
    report(`round ${round}: ${campaign.frameCount} frames, ${campaign.responseCount} responses`)
  }
  const heapMib = [firstHeapMib ?? 0, await heap.liveMib(running)] as const
  const log = readLog()
  const { frameCount, responseCount, problems } = campaign
  if (problems.length > 0) problems.push(...warningsIn(log))
  problems.push(...errorsIn(log))
  if (heapMib[1] - heapMib[0] > growthMibMax) problems.push(`the heap grew to ${heapMib[1]} MiB`)
  if (log.split(rejectionEvent).length !== 2)
    problems.push('the log does not report the rejected client exactly once')
  return { frameCount, responseCount, bystanderCount: bystander.count, heapMib, problems }
}

class Campaign {
  readonly problems: string[] = []
  frameCount = 0
  responseCount = 0
  readonly #port: number
  readonly #bystander: Bystander
  readonly #random: Random
  readonly #requests: RequestGenerator

  constructor(port: number, bystander: Bystander, random: Random) {
    this.#port = port
    this.#bystander = bystander
    this.#random = random
    this.#requests = new RequestGenerator(random)
  }

  async sendRound(stride: number): Promise<void> {
    const frames = this.#round(stride)
    const stop = new AbortController()
    const bystanding = this.#runBystander(stop.signal)
    await Promise.all(Array.from({ length: senderCount }, async () => this.#sendAll(frames)))
    stop.abort()
    await bystanding
  }

  async #runBystander(stop: AbortSignal): Promise<void> {
    try {
      while (!stop.aborted) await this.#bystander.writeAndRead()
    } catch (cause) {
      this.#report(String(cause))
    }
  }

  *#round(stride: number): Generator<Frame> {
    const context = { random: this.#random, requests: this.#requests }
    const messages = kafkaApis.flatMap((api) =>
      versionsOf(api).map((version) => ({ api, version })),
    )
    let index = this.#random.below(stride)
    for (const breakage of mutationNames)
      for (const message of messages) {
        index += 1
        if (index % stride !== 0) continue
        this.frameCount += 1
        yield breakFrame({ ...message, number: this.frameCount }, breakage, context)
      }
  }

  async #sendAll(frames: Iterable<Frame>): Promise<void> {
    const sender = new Sender(this.#port)
    for (const frame of frames) {
      if (this.problems.length >= problemCountMax) break
      const isValid = frame.mutation === 'none' && !mayNotRespond.has(frame.api.schema.name)
      const outcome = await sender.send(frame, isValid ? responseTimeoutMs : malformedTimeoutMs)
      if (isValid && outcome === 'silent') this.#report('no response', frame)
      if (typeof outcome !== 'string') this.responseCount += 1
      this.#check(frame, outcome)
    }
    sender.close()
  }

  /** A response must carry the request's correlation ID, and must decode completely for that API and version. */
  #check(frame: Frame, outcome: SendOutcome): void {
    if (typeof outcome === 'string' || changesHeader.has(frame.mutation)) return
    if (int32At(outcome, 0) !== frame.number) {
      this.#report(`a response with correlation ID ${int32At(outcome, 0)}`, frame)
      return
    }
    try {
      this.#requests.learn(decodeResponse(frame, outcome))
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError)) throw cause
      this.#report(`a malformed response: ${cause.message}`, frame)
    }
  }

  #report(what: string, frame?: Frame): void {
    const sent =
      frame === undefined
        ? ''
        : `: ${frame.api.schema.name} ${frame.version}, ${frame.mutation}: ${hexOf(frame.bytes)}`
    this.problems.push(`${what}${sent}`)
  }
}

function decodeResponse({ api: { schema }, version }: RequestHeader, bytes: Uint8Array): unknown {
  const from = new WireReader(bytes, 4)
  if (schema.key !== apiVersionsApi.key && isFlexible(schema, version)) from.uvarint()
  const response = codecOf(schema, schema.response, version).read(from)
  if (from.remaining > 0) throw new MalformedBytesError(`${from.remaining} trailing bytes`)
  return response
}

function hexOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.subarray(0, 500)).toString('hex')
}

/** Returns the most recent warnings and errors in the node's log. */
function warningsIn(log: string): readonly string[] {
  const lines = log.split('\n').filter((line) => /^\{"level":[45]0/.test(line))
  return lines.slice(-logLinesShown)
}

/** Returns the errors in the node's log, and any unstructured output such as the stack of an uncaught exception. */
function errorsIn(log: string): readonly string[] {
  const usual = /^(\{"level":[1-4]0,|sluice ready |$)/
  return log
    .split('\n')
    .filter((line) => !usual.test(line))
    .slice(0, problemCountMax)
}
