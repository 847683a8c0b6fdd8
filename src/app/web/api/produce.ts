/** The endpoint that writes records. A key or value with a schema ID is JSON text, which is encoded with that schema. */
import { counted } from '../../../base/counted.ts'
import { throwItemError } from '../../../client/cluster/lost-response.ts'
import { rejectMirrorWrite } from '../../../cluster/metadata/core/image/read-only.ts'
import { topicConfig, topicResource } from '../../../config/effective-config.ts'
import { restoreKey } from '../../../config/record-origins.ts'
import { writePolicyOf } from '../../../log/partitions/write-policy.ts'
import { type KnownTopic } from '../../../ports/partition-leaders.ts'
import { reject, type Rejection } from '../../../protocol/core/api/error-code.ts'
import { isInternalTopic } from '../../../protocol/core/api/internal-topics.ts'
import { parseProduced, validateBatches } from '../../../protocol/core/record/batch-validator.ts'
import { validateUncompressed } from '../../../protocol/core/record/record-validator.ts'
import { subjectOf } from '../../../protocol/core/record/schema-id.ts'
import { commandLine, shellWord } from '../../../base/command-line.ts'
import { publishBatches } from '../../../protocol/grpc/pubsub/publish.ts'
import { type WebRequest } from '../../../protocol/http/routes.ts'
import { type EncodedFields } from '../../operations/json-record.ts'
import { type Side } from '../../operations/record-schemas.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { RecordThreads } from '../record-threads.ts'
import { requirePermission } from '../status/visible-status.ts'
import { topicOf, unwrap } from '../visible-topics.ts'
import { type EndpointCall, type PlannedChange } from './handlers.ts'
import { lookUpSchema } from '../records/record-matcher.ts'
import {
  type EncodedWrite,
  encodeWrite,
  fieldsByRecord,
  type NeededSchemas,
  type RecordErrorOf,
  schemaFieldsOf,
  type WriteBody,
  type WriteRequest,
} from '../records/new-records.ts'
import { noCodecs, type ThreadSchemas } from '../records/thread-codecs.ts'

/** A body of this size is encoded in less time than the thread needs to wake up and respond. */
const inlineBodyBytesMax = 16 * 1024

/** Parses the body itself, so that a large one is never parsed on the event loop. */
export async function planProduce({
  access,
  name,
  request,
  isDryRun,
}: Omit<EndpointCall<'POST /topics/{topic}/records'>, 'input'>): Promise<PlannedChange> {
  const { leaders } = access.shared
  const { partitions, id } = await topicOf(access, name)
  await requirePermission(access, 'write', 'topic', [name])
  const topic = { id, name, partitionCount: partitions.length }
  const write = await encodeBody(access, request, topic)
  const { lines } = write
  const produce = commandLine('produce', lines === undefined ? [name, 'records.jsonl'] : [name], {
    format: 'json',
    'logical-types': write.usesLogicalTypes,
  })
  // Only a dry run is read before the write, so other requests leave the checks to the leaders.
  if (isDryRun)
    for (const batch of write.batches.values())
      throwItemError(await rejectWrite(access, topic, batch))
  // @warning none: Passes on those of `schemaWarnings`.
  const warnings = isDryRun ? await schemaWarnings(access, name, write.rawSides) : []
  return {
    summary: `Writes ${counted(write.partitions.length, 'record')} to ${name}.`,
    command:
      lines === undefined
        ? produce
        : `printf '%s\\n' ${lines.map(shellWord).join(' ')} | ${produce}`,
    ...(warnings.length > 0 && { warnings }),
    target: { id },
    run: async () => ({
      records: unwrap(
        await publishBatches(leaders, { ...write, topic, acks: 'all' }, access.context()),
      ),
    }),
  }
}

/** Applies the write policy of the topic's leaders, as this node's metadata has it. */
async function rejectWrite(
  access: ClusterAccess,
  { id, name }: KnownTopic,
  batch: Uint8Array,
): Promise<Rejection | undefined> {
  const { hooks, leaders } = access.shared
  const { image, nodeConfig } = access.shared.configView()
  if (isInternalTopic(name))
    return reject('INVALID_TOPIC_EXCEPTION', `Topic ${name} is written only by the cluster.`)
  if (image.configs.get(topicResource(name))?.[restoreKey] !== undefined)
    return reject('POLICY_VIOLATION', `Topic ${name} is being restored from a backup.`)
  const config = topicConfig(image, nodeConfig, name)
  const { batchBytesMax, needsKeys, behindMsMax, aheadMsMax } = writePolicyOf(
    config,
    {},
    image.offset,
  )
  const rules = {
    needsKeys,
    timestampMinMs: Math.max(leaders.wallMs() - behindMsMax, Number.MIN_SAFE_INTEGER),
    timestampMaxMs: Math.min(leaders.wallMs() + aheadMsMax, Number.MAX_SAFE_INTEGER),
  }
  const parsed = parseProduced(batch)
  return (
    (await hooks.schemas?.rejectWrite(access, { topic: name, config, batch })) ??
    validateBatches(parsed, batchBytesMax) ??
    validateUncompressed(parsed, rules) ??
    rejectMirrorWrite(image, id)
  )
}

async function encodeBody(
  access: ClusterAccess,
  { body, itemCountMax }: WebRequest,
  topic: WriteRequest['topic'],
): Promise<EncodedWrite> {
  const threads = access.shared.service(RecordThreads)
  const schemas = { byId: new Map(), mayLookUp: false, logicalTypes: false }
  const request = { body, itemCountMax, topic, schemas, wallMs: access.shared.leaders.wallMs() }
  let result =
    body.length <= inlineBodyBytesMax
      ? encodeWrite(request, noCodecs)
      : await threads.encodeWrite(request)
  while ('schemaIds' in result)
    result = await threads.encodeWrite({ ...request, schemas: await lookUpAll(access, result) })
  return result
}

/** Encodes the keys and values that have a schema ID. Returns them by the index of their record. */
export async function encodeFields(
  access: ClusterAccess,
  { records, logicalTypes = false }: WriteBody,
  errorOf: RecordErrorOf,
): Promise<ReadonlyMap<number, EncodedFields>> {
  const { values, schemaIds } = schemaFieldsOf(records, errorOf)
  if (values.length === 0) return new Map()
  const schemas = await lookUpAll(access, { schemaIds, logicalTypes })
  const result = await access.shared.service(RecordThreads).encode({ schemas, values })
  return fieldsByRecord(values, result, errorOf)
}

async function lookUpAll(
  access: ClusterAccess,
  { schemaIds, logicalTypes }: NeededSchemas,
): Promise<ThreadSchemas> {
  const byId = new Map<number, string>()
  for (const id of schemaIds) byId.set(id, unwrap(await lookUpSchema(access, id)).source)
  return { byId, mayLookUp: false, logicalTypes }
}

// @warning requested: The preview of a record in the console says that its chosen format bypasses the topic's schema.
/** Warns of keys and values that the consumers of a topic with a schema cannot deserialize. */
async function schemaWarnings(
  access: ClusterAccess,
  topic: string,
  rawSides: readonly Side[],
): Promise<readonly string[]> {
  // @warning none: Part of the warning above.
  const warnings = rawSides.map(async (side) => {
    const subject = subjectOf(topic, side)
    // An unavailable registry must not prevent the write.
    const hasSubject = await access.shared.hooks.schemas
      ?.hasSubject(access, subject)
      .catch(() => false)
    return hasSubject === true
      ? `The ${side} has no schema ID, but the topic has the subject ${subject}. Consumers that use the schema will fail on this record.`
      : []
  })
  return (await Promise.all(warnings)).flat()
}
