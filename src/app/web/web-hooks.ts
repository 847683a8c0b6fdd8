/**
 * The calls that the status poll, the record endpoints and `ClusterAccess` make into features. One feature supplies each
 * hook. Without that feature, the cluster has none of the things that the hook would find. `Access` is `ClusterAccess`,
 * which holds the hooks.
 */
import { type NodeId } from '../../base/id.ts'
import { type MetadataImage } from '../../cluster/metadata/core/image/image.ts'
import { type TopicConfig } from '../../config/settings/topic-settings.ts'
import { type ApiName, type Apis } from '../../protocol/core/api/apis.ts'
import { type DescribedGroup } from '../../protocol/core/api/consumer-groups.ts'
import { type Outcome, type Rejection } from '../../protocol/core/api/error-code.ts'
import { type GroupView } from '../../protocol/http/core/views.ts'
import { type ThreadCodecs, type ThreadSchemas } from './records/thread-codecs.ts'
import { type ClusterStatus } from './status/cluster-status.ts'
import { type FetchedOffset } from './status/group-progress.ts'

export interface WebHooks<Access> {
  /**
   * Rejects or amends a request of `ClusterAccess.client`. Another broker sees this node's credentials, so a check that
   * the handler makes itself, instead of the guard, must be made here unless the request has the field `onBehalfOf`.
   */
  readonly beforeRequest?: {
    readonly [A in ApiName]?: (
      access: Access,
      request: Apis[A]['request'],
    ) => Promise<Outcome<Apis[A]['request']>>
  }
  /** `beforeRequest.produce` authorizes the targets of records for `__scheduled`, so this node may forward them. */
  readonly authorizesScheduled?: boolean
  readonly shareGroups?: ShareGroupHooks<Access>
  readonly streams?: StreamsHooks
  readonly schemas?: SchemaHooks<Access>
  readonly isTiered?: (image: MetadataImage, topic: string) => boolean
}

/** What the status poll does differently for share groups (KIP-932). */
export interface ShareGroupHooks<Access> {
  readonly offsetsOf: (
    access: Access,
    group: { readonly groupId: string; readonly coordinator: NodeId },
    timeoutMs: number,
  ) => Promise<Outcome<readonly FetchedOffset[]>>
  readonly isPaused: (configs: Readonly<Record<string, string>>) => boolean
  /** Counts the scheduled records of all topics. */
  readonly readBacklogs: (access: Access, timeoutMs: number) => Promise<ClusterStatus['backlogOf']>
}

/** Reads what Streams applications report in their topologies and in the metadata of their committed offsets. */
export interface StreamsHooks {
  /** The status poll keeps no other metadata. */
  readonly isReport: (metadata: string | undefined) => boolean
  readonly awaitsWatermark: (metadata: string) => boolean
  /** `offsets` and the result cover only the topics that the caller may describe. */
  readonly describe: (
    group: DescribedGroup,
    offsets: readonly {
      readonly topic: string
      readonly partition: number
      readonly metadata: string
    }[],
    visibleTopics: ReadonlySet<string>,
  ) => Pick<GroupView, 'topology' | 'watermarks' | 'operators'>
}

/** Handles keys and values that start with a schema ID. Lookups have the permissions of the caller. */
export interface SchemaHooks<Access> {
  readonly hasSubject: (access: Access, subject: string) => Promise<boolean>
  /** Returns a schema serialized for a record thread, and the length of its text and imports. */
  readonly lookUp: (
    access: Access,
    id: number,
    timeoutMs?: number,
  ) => Promise<Outcome<{ readonly source: string; readonly textLength: number }>>
  /** Applies the registry's part of a topic's write policy to an uncompressed batch, for a dry run. */
  readonly rejectWrite: (
    access: Access,
    write: { readonly topic: string; readonly config: TopicConfig; readonly batch: Uint8Array },
  ) => Promise<Rejection | undefined>
  /** Called in a record thread, for each request. */
  readonly threadCodecs: (schemas: ThreadSchemas) => Promise<ThreadCodecs>
}
