/**
 * A Kafka request is answered by operations of `core/api`. The plan of an API says how, in steps: each asks
 * the node for one operation and makes the next step from the outcome, until one has the response. Plans are
 * pure and synchronous; `edge/kafka` carries them out.
 */
import {
  partitionIndex,
  topicId,
  type NodeId,
  type PartitionIndex,
  type TopicId,
} from '../../../base/id.ts'
import { type ApiName, type Apis } from '../../api/apis.ts'
import { type ErrorCode, type ItemError, type Outcome } from '../../api/error-code.ts'
import { type TopicNames } from '../../api/topic-names.ts'
import { type Digests } from '../../security/scram.ts'
import { errorNumbers } from '../error-numbers.ts'
import { type Api, type Read, type Written } from '../schema.ts'
import { type FetchSessions } from './fetch-sessions.ts'
import { type ShareSessions } from './share-sessions.ts'

/** The facts that a plan may use besides its request. */
export interface Surroundings {
  readonly version: number
  /** Id of the node that answers. */
  readonly nodeId: NodeId
  readonly topics: TopicNames
  /** The fetch session of this connection. */
  readonly sessions: FetchSessions
  /** The share sessions of this connection. */
  readonly shareSessions: ShareSessions
  /** The most bytes of records that this connection may be sent at once. */
  readonly answerBytesMax: number
  /** Time of day, in ms since the Unix epoch. */
  readonly wallMs: () => number
  /** Hash functions, for passwords that clients have salted. */
  readonly digests: Digests
  /** The APIs and versions that this listener serves, for ApiVersions. */
  readonly served: readonly ServedVersions[]
}

/** An API and its versions, as ApiVersions tells them. */
export interface ServedVersions {
  readonly apiKey: number
  readonly minVersion: number
  readonly maxVersion: number
}

/** A request to the node, for each operation. */
export type Asks<Response> = {
  readonly [A in ApiName]: {
    readonly operation: A
    readonly request: Apis[A]['request']
    /** How long the client waits, in ms; default 30 s. */
    readonly timeoutMs?: number
    readonly next: (outcome: Outcome<Apis[A]['response']>) => Step<Response>
  }
}

/**
 * The next thing to do: ask the node, respond, send nothing (acks=0), or close the connection, which is the
 * only way to report an error to a client that expects no response.
 */
export type Step<Response> =
  | Asks<Response>[ApiName]
  | { readonly response: Response }
  | { readonly end: 'silent' | 'close' }

/** A Kafka API and the plan that answers it. */
export interface KafkaApi {
  readonly schema: Api
  /** The versions served; Kafka's own by default. */
  readonly versions?: string
  /** The lowest version that clients are told, where it is not the lowest served. */
  readonly toldFrom?: number
  /** A listener that lacks one of these operations does not serve the API. */
  readonly needs: readonly ApiName[]
  readonly plan: (request: never, surroundings: Surroundings) => Step<unknown>
}

/** Gives a plan the types of its schema. */
export function kafkaApi<A extends Api>(
  schema: A,
  api: Omit<KafkaApi, 'schema' | 'plan'> & {
    readonly plan: (
      request: Read<A['request']>,
      surroundings: Surroundings,
    ) => Step<Written<A['response']>>
  },
): KafkaApi {
  return { schema, ...api }
}

/** The topic id in an answer about a topic that was asked for by name. */
export const noTopicId = 'A'.repeat(22)

/** The error fields of a response that also has a message. */
export function errorFields(error: ItemError | undefined): {
  readonly errorCode: number
  readonly errorMessage: string | null
} {
  return { errorCode: errorNumber(error?.code), errorMessage: error?.message ?? null }
}

/** Kafka's number for a code; 0 without a code. */
export function errorNumber(code: ErrorCode | undefined): number {
  return code === undefined ? 0 : errorNumbers[code]
}

/** The refusal of a whole request, which is then the error of each of its items. */
export function refusalOf<T>(outcome: Outcome<T>): ItemError | undefined {
  return outcome.ok ? undefined : outcome
}

/** The partition with this index; undefined for a negative one. */
export function possiblePartition(index: number): PartitionIndex | undefined {
  return index < 0 ? undefined : partitionIndex(index)
}

/** Id of the topic that a request names, by name or, in later versions, by id. */
export function topicIdOf(
  topics: TopicNames,
  named: { readonly name: string | null; readonly topicId: string },
): TopicId | undefined {
  if (named.name !== null && named.name !== '') return topics.idOf(named.name)
  return topics.nameOf(named.topicId) === undefined ? undefined : topicId(named.topicId)
}
