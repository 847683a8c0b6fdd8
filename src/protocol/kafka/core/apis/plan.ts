/**
 * Plans, which serve Kafka requests with the operations of `protocol/core/api`. A plan is a chain of steps: each step requests
 * operations and computes the next step from their outcomes, until a step holds the response. Plans are pure and
 * synchronous, and `protocol/kafka` executes them.
 */
import {
  partitionIndex,
  type NodeId,
  type PartitionIndex,
  type TopicId,
} from '../../../../base/id.ts'
import { type ApiName, type Apis } from '../../../core/api/apis.ts'
import { type ErrorCode, type ItemError, type Outcome } from '../../../core/api/error-code.ts'
import { type TopicNames } from '../../../core/api/topic-names.ts'
import { type Digests } from '../../../core/security/scram.ts'
import { errorNumbers } from '../error-numbers.ts'
import { type Api, type Read, type Written } from '../schema.ts'
import { type FetchSessions } from './fetch-sessions.ts'
import { type ResumingProducers } from './resuming-producers.ts'

/** The inputs of a plan other than its request. */
export interface PlanContext {
  readonly version: number
  /** ID of the responding node. */
  readonly nodeId: NodeId
  readonly topics: TopicNames
  /** The fetch session of this connection. */
  readonly sessions: FetchSessions
  readonly connectionState: ConnectionState
  readonly resumingProducers: ResumingProducers
  /** Returns the maximum bytes of records in one response on this connection. */
  readonly responseBytesMax: () => number
  /** Returns the wall-clock time in ms since the Unix epoch. */
  readonly wallMs: () => number
  /** Hash functions for deriving SCRAM credentials from salted passwords. */
  readonly digests: Digests
  /** The APIs and versions that this listener serves, for ApiVersions. */
  readonly served: readonly ServedVersions[]
}

/** What the APIs of features keep for as long as a connection is open, such as share sessions. */
export class ConnectionState {
  readonly #instances = new Map<object, unknown>()

  /** Returns this connection's instance of a class, which is created on first use. */
  of<T>(type: new () => T): T {
    const known = this.#instances.get(type)
    if (known instanceof type) return known
    const created = new type()
    this.#instances.set(type, created)
    return created
  }
}

/** An API's version range, as advertised by ApiVersions. */
export interface ServedVersions {
  readonly apiKey: number
  readonly minVersion: number
  readonly maxVersion: number
}

/** For each operation, the type of a step that requests it. */
export type OperationSteps<Response> = {
  readonly [A in ApiName]: {
    readonly operation: A
    readonly request: Apis[A]['request']
    /** How long the client waits, in ms. Defaults to 30 s. */
    readonly timeoutMs?: number | undefined
    readonly next: (outcome: Outcome<Apis[A]['response']>) => Step<Response>
  }
}

/** For each operation, the type of a request that is sent concurrently with others. */
export type ConcurrentOperations = {
  readonly [A in ApiName]: {
    readonly operation: A
    readonly request: Apis[A]['request']
    readonly onOutcome: (outcome: Outcome<Apis[A]['response']>) => void
  }
}

/** Requests at least one operation. `next` is called once all of them have their outcomes. */
export interface ConcurrentStep<Response> {
  readonly operations: readonly ConcurrentOperations[ApiName][]
  readonly next: () => Step<Response>
}

/**
 * The next action: request one or several operations, respond, send nothing (acks=0), or close the connection. Closing is the only
 * way to report an error to a client that expects no response.
 */
export type Step<Response> =
  | OperationSteps<Response>[ApiName]
  | ConcurrentStep<Response>
  | { readonly response: Response }
  | { readonly end: 'silent' | 'close' }

/** A Kafka API and the plan that serves it. */
export interface KafkaApi {
  readonly schema: Api
  /** The versions served. Defaults to all versions of the schema. */
  readonly versions?: string
  /** The lowest advertised version, if it differs from the lowest served. */
  readonly advertisedMinVersion?: number
  /** The operations that the plan uses. A listener serves the API only if it has all of them. */
  readonly needs: readonly ApiName[]
  readonly plan: (request: never, context: PlanContext) => Step<unknown>
}

/** Defines an API, and infers the plan's request and response types from the schema. */
export function kafkaApi<A extends Api>(
  schema: A,
  api: Omit<KafkaApi, 'schema' | 'plan'> & {
    readonly plan: (
      request: Read<A['request']>,
      context: PlanContext,
    ) => Step<Written<A['response']>>
  },
): KafkaApi {
  return { schema, ...api }
}

/** Kafka's zero UUID, which stands in for the ID of a topic that is identified by name. */
export const noTopicId = 'A'.repeat(22)

/** Returns the `errorCode` and `errorMessage` fields of a response. */
export function errorFields(error: ItemError | undefined): {
  readonly errorCode: number
  readonly errorMessage: string | null
} {
  return { errorCode: errorNumber(error?.code), errorMessage: error?.message ?? null }
}

/** Returns Kafka's error number for a code, or 0 for none. */
export function errorNumber(code: ErrorCode | undefined): number {
  return code === undefined ? 0 : errorNumbers[code]
}

/** Returns the error of a rejected request, which then applies to each of its items. */
export function topLevelErrorOf<T>(outcome: Outcome<T>): ItemError | undefined {
  return outcome.ok ? undefined : outcome
}

/**
 * The timeout of a step that the controller serves. Clients send 0 or less if the caller set none, and librdkafka then
 * takes a timeout for success, so such a request gets the default instead of expiring.
 */
export function adminTimeout(timeoutMs: number): { readonly timeoutMs?: number } {
  return timeoutMs > 0 ? { timeoutMs } : {}
}

/** Returns undefined for a negative index. */
export function toPartitionIndex(index: number): PartitionIndex | undefined {
  return index < 0 ? undefined : partitionIndex(index)
}

/**
 * Resolves a topic that a request identifies by name or, in later versions, by ID. Returns undefined if it does not
 * exist.
 */
export function topicIdOf(
  topics: TopicNames,
  named: { readonly name: string | null; readonly topicId: string },
): TopicId | undefined {
  if (named.name !== null && named.name !== '') return topics.idOf(named.name)
  return topics.nameOf(named.topicId) === undefined ? undefined : (named.topicId as TopicId) // decoder: a topic has this ID
}
