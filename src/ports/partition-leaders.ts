/**
 * The port that routes requests to partition leaders on behalf of clients that do not track leaders, such as callers of
 * the gRPC Publish/Subscribe API. `client` implements it with the SDK's leader discovery.
 */
import { type PartitionIndex, type TopicId } from '../base/id.ts'
import { type Apis } from '../protocol/core/api/apis.ts'
import { type Outcome } from '../protocol/core/api/error-code.ts'
import { type RequestContext } from '../protocol/core/api/request-context.ts'
import { type ListenOptions } from './transport.ts'

/** The APIs that only a partition's leader handles. Each request here is for a single partition. */
export type LeaderApi = 'produce' | 'fetch' | 'list-offsets'

/** A topic that exists. */
export interface KnownTopic {
  readonly id: TopicId
  readonly name: string
  readonly partitionCount: number
}

export interface KnownPartition {
  readonly topic: KnownTopic
  readonly partition: PartitionIndex
}

/**
 * Error responses resolve as values, and do not reject the promise. The deadline and abort signal come from the
 * context.
 */
export interface PartitionLeaders {
  /** The node's time, for records without a timestamp. */
  readonly wallMs: () => number
  readonly topic: (name: string, context: RequestContext) => Promise<Outcome<KnownTopic>>
  /**
   * Sends a request to the partition's leader, and retries until it succeeds or fails with a non-retriable error. The
   * request must name only that partition.
   */
  readonly send: <A extends LeaderApi>(
    target: KnownPartition,
    call: { readonly api: A; readonly request: Apis[A]['request'] },
    context: RequestContext,
  ) => Promise<Outcome<Apis[A]['response']>>
  readonly close: () => Promise<void>
}

/** Creates a `PartitionLeaders` for one listener. Requests to the local node bypass the network. */
export type OpenPartitionLeaders = (listen: ListenOptions) => PartitionLeaders
