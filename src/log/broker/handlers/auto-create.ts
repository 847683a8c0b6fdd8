/**
 * Implements `auto.create.topics.enable`: a metadata request for a missing topic creates it with the cluster's
 * defaults. Internal topics are created by the components that use them. The exception is one that producers
 * write to directly, such as `__scheduled`, which is created here regardless of the setting.
 */
import { type ItemError } from '../../../protocol/core/api/error-code.ts'
import { adminEntryCountMax } from '../../../protocol/core/api/entry-limits.ts'
import { type NewTopic } from '../../../protocol/core/api/cluster-admin.ts'
import { hasInternalPrefix } from '../../../protocol/core/api/internal-topics.ts'
import { type MetadataRequest } from '../../../protocol/core/api/metadata.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { dynamicSetting } from '../../../config/effective-config.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { forward } from './forward.ts'
import { type HandlerDeps } from './handler-deps.ts'

/** How long to wait for created topics to appear in this broker's image. */
const propagationMsMax = 2000

/** Returns the topics that a metadata request should create, and logs those that the setting excludes. */
export function topicsToCreate(
  deps: HandlerDeps,
  { topics, createsNothing }: MetadataRequest,
  context: RequestContext,
): readonly NewTopic[] {
  if (typeof topics === 'string' || createsNothing === true) return []
  const image = deps.metadata.current()
  const missing = topics.filter((name) => !image.topicIds.has(name))
  const isEnabled = (): boolean =>
    dynamicSetting(image, deps.nodeConfig, 'auto.create.topics.enable')
  const internal = deps.services.all.flatMap((service) => service.topicsToCreate?.(missing) ?? [])
  const names = [...new Set(missing)].filter((name) => !hasInternalPrefix(name))
  if (names.length === 0) return internal
  if (!isEnabled()) {
    deps.missingTopics.add(names, context)
    return internal
  }
  return [...internal, ...names.map((name) => ({ name, configs: {} }))].slice(0, adminEntryCountMax)
}

/** Creates topics and waits until they are in this broker's image. Returns the errors by topic name. */
export async function createTopics(
  deps: BrokerDeps,
  topics: readonly NewTopic[],
  context: Pick<RequestContext, 'deadlineAtMs' | 'signal' | 'onTopicCreated'>,
): Promise<ReadonlyMap<string, ItemError>> {
  const names = topics.map(({ name }) => name)
  const outcome = await forward(deps, 'create-topics', { topics, validateOnly: false }, context)
  if (!outcome.ok) return new Map(names.map((name) => [name, outcome]))
  const rejected = new Map<string, ItemError>()
  for (const { name, error } of outcome.value.topics)
    if (error === undefined) context.onTopicCreated?.(name)
    else if (error.code !== 'TOPIC_ALREADY_EXISTS') rejected.set(name, error)
  const created = names.filter((name) => !rejected.has(name))
  const { clock } = deps.ports
  await deps.metadata.published.until(
    () => created.every((name) => deps.metadata.current().topicIds.has(name)),
    { ...(context.signal && { signal: context.signal }), timeout: { clock, ms: propagationMsMax } },
  )
  return rejected
}
