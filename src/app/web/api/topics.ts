/** The endpoints for topics, their configuration and their records. */
import { counted } from '../../../base/counted.ts'
import { utf8 } from '../../../base/bytes.ts'
import { commandLine, shellWord } from '../../../core/web/command-line.ts'
import { type EndpointRequest } from '../../../core/web/endpoints.ts'
import { publish } from '../../../edge/grpc/pubsub/publish.ts'
import { type PlainRecord } from '../../../edge/grpc/messages.ts'
import { SluiceError } from '../../../engine/client/errors.ts'
import { sleep } from '../../../engine/runtime/sleep.ts'
import { type RecordHeader } from '../../../core/record/batch-writer.ts'
import { recordOfJson } from '../../operations/json-record.ts'
import { topicOf, unwrap } from '../visible-topics.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { readRecords } from '../records/read-records.ts'
import { requirePermission, VisibleStatus } from '../status/visible-status.ts'
import { withoutResult, type Handlers } from './handlers.ts'

type NewRecords = EndpointRequest<'POST /topics/{topic}/records'>['records']

/** The equivalent CLI command includes the records up to this length. Longer input is referred to as a file. */
const inlineLengthMax = 2000
const recordsPerTurn = 2000

export const topicHandlers = {
  'GET /topics': async ({ access, input: requested }) => {
    const status = await VisibleStatus.of(access)
    return status.cluster.topics
      .map((topic) => status.topicRow(topic))
      .filter(({ isInternal }) => requested.internal === true || !isInternal)
      .toSorted((one, other) => (one.name < other.name ? -1 : 1))
  },

  'POST /topics': async ({ access, input: { name, ...options } }) => {
    const { admin } = access.client()
    await admin.createTopic(name, { ...options, validateOnly: true })
    const { partitions, replicationFactor, config = {} } = options
    const size =
      partitions === undefined
        ? 'the default number of partitions'
        : counted(partitions, 'partition')
    return {
      summary: `Creates the topic ${name} with ${size}.`,
      command: commandLine('topic create', [name], {
        partitions,
        'replication-factor': replicationFactor,
        config: pairsOf(config),
      }),
      run: withoutResult(async () => {
        await admin.createTopic(name, options)
        await waitForTopic(access, name)
      }),
    }
  },

  'GET /topics/{topic}': async ({ access, name }) => {
    const topic = await topicOf(access, name)
    return (await VisibleStatus.of(access)).topic(topic)
  },

  'DELETE /topics/{topic}': async ({ access, name }) => {
    const topic = await topicOf(access, name)
    await requirePermission(access, 'delete', 'topic', [name])
    const { recordCount, readers } = (await VisibleStatus.of(access)).topicRow(topic)
    const records = recordCount === null ? 'records' : counted(recordCount, 'record')
    const read =
      readers.length === 0 ? '' : ` It is consumed by ${counted(readers.length, 'group')}.`
    return {
      summary: `Permanently deletes the topic ${name} and its ${records}.${read}`,
      command: commandLine('topic delete', [name]),
      run: withoutResult(async () => access.client().admin.deleteTopic(name)),
    }
  },

  'POST /topics/{topic}/partitions': async ({ access, name, input: { partitions } }) => {
    const before = (await topicOf(access, name)).partitions.length
    const request = { topics: [{ name, partitionCount: partitions }], validateOnly: true }
    throwFirstError(unwrap(await access.request('create-partitions', request)).topics)
    return {
      summary: `Increases ${name} from ${before} to ${partitions} partitions. This cannot be undone, and existing keys may map to different partitions.`,
      command: commandLine('topic alter', [name], { partitions }),
      run: withoutResult(async () => access.client().admin.createPartitions(name, partitions)),
    }
  },

  'POST /topics/{topic}/elect': async ({ access, name }) => {
    const { partitions } = await topicOf(access, name)
    await requirePermission(access, 'alter', 'cluster')
    const moving = partitions
      .filter(
        ({ leader, replicas: [first], isr }) =>
          first !== undefined && first !== leader && isr.includes(first),
      )
      .map(({ partition }) => ({ topic: name, partition }))
    return {
      summary: `Elects the preferred leader for ${counted(moving.length, 'partition')} of ${name}.`,
      command: commandLine('elect preferred', [], { topic: name }),
      run: withoutResult(async () => {
        const elected = moving.length === 0 ? [] : await access.client().admin.electLeaders(moving)
        throwFirstError(elected.filter(({ error }) => error?.code !== 'ELECTION_NOT_NEEDED'))
      }),
    }
  },

  'GET /topics/{topic}/config': async ({ access, name }) => {
    await topicOf(access, name)
    const { resources } = unwrap(
      await access.request('describe-configs', { resources: [{ type: 'topic', name }] }),
    )
    throwFirstError(resources)
    return (resources[0]?.entries ?? []).map(({ key, value, source, isReadOnly, doc }) => ({
      key,
      value,
      source,
      isReadOnly,
      doc,
    }))
  },

  'PATCH /topics/{topic}/config': async ({ access, name, input: requested }) => {
    await topicOf(access, name)
    const changes = Object.entries(requested).map(([key, value]) => ({
      key,
      ...(value !== null && { value }),
    }))
    if (changes.length === 0)
      throw new SluiceError('INVALID_ARGUMENT', 'Specify at least one setting.')
    const alter = async (validateOnly: boolean): Promise<void> => {
      const resources = [{ resource: { type: 'topic', name } as const, changes }]
      throwFirstError(
        unwrap(await access.request('alter-configs', { resources, validateOnly })).resources,
      )
    }
    await alter(true)
    return {
      ...settingChanges('config', ['topic', name], requested),
      run: withoutResult(async () => alter(false)),
    }
  },

  'GET /topics/{topic}/records': async ({ access, name, input: requested }) =>
    readRecords(access, name, requested),
  'POST /topics/{topic}/search': async ({ access, name, input: requested }) =>
    readRecords(access, name, requested),

  'POST /topics/{topic}/records': async ({ access, name, input: { records } }) => {
    const { partitions } = await topicOf(access, name)
    await requirePermission(access, 'write', 'topic', [name])
    const outOfRange = records.find(({ partition = 0 }) => partition >= partitions.length)
    if (outOfRange !== undefined || records.length === 0) {
      const message = `Topic ${name} has partitions 0 to ${partitions.length - 1}, not ${outOfRange?.partition ?? ''}.`
      throw new SluiceError(
        'INVALID_ARGUMENT',
        outOfRange === undefined ? 'Specify at least one record.' : message,
      )
    }
    const { plain, lines } = await parseRecords(access, records)
    const isInline = lines.length === records.length
    const produce = commandLine('produce', isInline ? [name] : [name, 'records.jsonl'], {
      format: 'json',
    })
    return {
      summary: `Writes ${counted(records.length, 'record')} to ${name}.`,
      command: isInline ? `printf '%s\\n' ${lines.map(shellWord).join(' ')} | ${produce}` : produce,
      run: async () => ({ records: await write(access, name, records, plain) }),
    }
  },
} satisfies Partial<Handlers>

/** The summary and CLI commands of a configuration or quota change. A null value unsets the key. */
export function settingChanges(
  command: 'config' | 'quota',
  owner: readonly string[],
  values: Readonly<Record<string, string | number | null>>,
): { readonly summary: string; readonly command: string } {
  const set = pairsOf(values)
  const unset = Object.keys(values).filter((key) => values[key] === null)
  const steps = [
    ['set', 'Sets', set],
    ['unset', 'Unsets', unset],
  ] as const
  const needed = steps.filter(([, , words]) => words.length > 0)
  return {
    summary: needed
      .map(([, verb, words]) => `${verb} ${words.join(', ')} for ${owner.join(' ')}.`)
      .join(' '),
    command: needed
      .map(([verb, , words]) => commandLine(`${command} ${verb}`, [...owner, ...words]))
      .join(' && '),
  }
}

function pairsOf(values: Readonly<Record<string, string | number | null>>): readonly string[] {
  return Object.entries(values).flatMap(([key, value]) => (value === null ? [] : `${key}=${value}`))
}

/**
 * Returns the records to publish, and the JSON lines of those that fit in a command. Yields to the event loop
 * periodically.
 */
async function parseRecords(
  { shared }: ClusterAccess,
  records: NewRecords,
): Promise<{ readonly plain: readonly PlainRecord[]; readonly lines: readonly string[] }> {
  const plain: PlainRecord[] = []
  const lines: string[] = []
  let length = 0
  for (const [index, record] of records.entries()) {
    if (index % recordsPerTurn === recordsPerTurn - 1) await sleep(shared.started.ports.clock, 0)
    const line = JSON.stringify({ ...record, readableKey: undefined, readableValue: undefined })
    plain.push(plainRecordOf(line, index))
    length += line.length
    if (length <= inlineLengthMax) lines.push(line)
  }
  return { plain, lines }
}

function plainRecordOf(line: string, index: number): PlainRecord {
  const bufferOf = (bytes: Uint8Array): Buffer =>
    Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  try {
    const { key, value, headers, timestampMs } = recordOfJson(utf8(line))
    return {
      ...(key && { keyBytes: bufferOf(key) }),
      ...(value && { valueBytes: bufferOf(value) }),
      headers: (headers as readonly RecordHeader[]).map(({ name, value: bytes }) => ({
        name,
        ...(bytes && { valueBytes: bufferOf(bytes) }),
      })),
      ...(timestampMs !== undefined && { timestampMs }),
    }
  } catch (cause) {
    if (!(cause instanceof SluiceError)) throw cause
    throw new SluiceError(cause.code, `records[${index}]: ${cause.message}`)
  }
}

/**
 * Writes through the Publish/Subscribe API. Its requests name at most one partition, so records are grouped by
 * partition.
 */
async function write(
  access: ClusterAccess,
  topic: string,
  requested: NewRecords,
  plain: readonly PlainRecord[],
): Promise<readonly { readonly partition: number; readonly offset: number }[]> {
  const results: { readonly partition: number; readonly offset: number }[] = []
  const byPartition = new Map<number | undefined, number[]>()
  for (const [index, { partition }] of requested.entries()) {
    const indexes = byPartition.get(partition) ?? []
    indexes.push(index)
    byPartition.set(partition, indexes)
  }
  for (const [partition, indexes] of byPartition) {
    const records = indexes.flatMap((index) => plain[index] ?? [])
    const request = {
      topic,
      records,
      acks: 'ACKS_ALL',
      ...(partition !== undefined && { partition }),
    } as const
    const { records: written = [] } = unwrap(
      await publish(access.shared.leaders, request, access.context()),
    )
    for (const [at, index] of indexes.entries())
      results[index] = { partition: written[at]?.partition ?? 0, offset: written[at]?.offset ?? 0 }
  }
  return results
}

/**
 * This node learns of a new topic shortly after the controller responds. Wait, so that the caller's next request finds
 * it.
 */
async function waitForTopic({ shared }: ClusterAccess, name: string): Promise<void> {
  for (let attempt = 0; attempt < 100 && shared.listen.topics?.idOf(name) === undefined; attempt++)
    await sleep(shared.started.ports.clock, 20)
}

function throwFirstError(
  items: readonly { readonly error?: Pick<SluiceError, 'code' | 'message'> }[],
): void {
  const error = items.find((item) => item.error !== undefined)?.error
  if (error !== undefined) throw new SluiceError(error.code, error.message)
}
