/**
 * Validates option names. Users who come from kafkajs or @platformatic/kafka try those libraries' names first, so the
 * error for an unknown option suggests its Sluice equivalent.
 */
import { nearestWord } from '../base/nearest.ts'
import { SluiceError } from './errors.ts'

const equivalents: Readonly<Record<string, string>> = {
  // Client options.
  brokers: "new Client({ bootstrap: 'host:7092' })",
  bootstrapBrokers: "new Client({ bootstrap: 'host:7092' })",
  bootstrapServers: "new Client({ bootstrap: 'host:7092' })",
  clientId: 'new Client({ clientId })',
  connectionTimeout: 'new Client({ connectTimeoutMs })',
  connectTimeout: 'new Client({ connectTimeoutMs })',
  requestTimeout: 'requestTimeoutMs',
  ssl: 'new Client({ tls })',
  logLevel: 'new Client({ logger })',
  logCreator: 'new Client({ logger })',
  rack: 'new Client({ rack })',
  rackId: 'new Client({ rack })',
  clientRack: 'new Client({ rack })',
  // Producer options.
  'acks: -1': "acks: 'all'",
  messages: "producer.sendMany('orders', records)",
  serializers: "topic('orders', { key: serde.string, value: serde.json() })",
  transactionId: 'client.producer({ transactionalId })',
  transactionTimeout: 'transactionTimeoutMs',
  allowAutoTopicCreation: "client.admin.createTopic('orders')",
  // Consumer options.
  groupId: 'client.consumer({ group })',
  groupInstanceId: 'instanceId',
  fromBeginning: "client.consumer({ from: 'earliest' })",
  mode: "client.consumer({ from: 'earliest' })",
  topic: "consumer.subscribe('orders')",
  topics: "consumer.subscribe(['orders', 'payments'])",
  deserializers: "topic('orders', { key: serde.string, value: serde.json() })",
  eachMessage: "consumer.run('orders', async (record) => …)",
  eachBatch: "consumer.batches('orders')",
  autoCommit: "record.commit() in a loop over consumer.subscribe('orders')",
  autocommit: "record.commit() in a loop over consumer.subscribe('orders')",
  autoCommitInterval: 'client.consumer({ commitIntervalMs })',
  partitionsConsumedConcurrently: "concurrency: { by: 'partition', max: 4 } of consumer.run",
  partitionAssigners: 'assignor',
  rebalanceTimeout: 'rebalanceTimeoutMs',
  isolationLevel: 'isolation',
  readUncommitted: "isolation: 'uncommitted'",
  maxBytes: 'fetchBytesMax',
  maxBytesPerPartition: 'fetchBytesMax',
  maxWaitTime: 'fetchWaitMsMax',
  maxWaitTimeInMs: 'fetchWaitMsMax',
  // Topic options.
  numPartitions: 'partitions',
  configEntries: "config: { 'retention.ms': '3600000' }",
  configs: "config: { 'retention.ms': '3600000' }",
}

/** Options of other clients that have no equivalent, because the client or the group coordinator manages them. */
const unnecessary = [
  'maxInFlightRequests',
  'metadataMaxAge',
  'enforceRequestTimeout',
  'heartbeatInterval',
  'sessionTimeout',
]

/**
 * The hint that ends an unknown-option error: the Sluice equivalent, or a known option with a similar spelling. `name`
 * may include a value, as in `acks: -1`.
 */
export function hintFor(name: string, known: readonly string[] = []): string | undefined {
  if (Object.hasOwn(equivalents, name)) return `use ${equivalents[name]}`
  if (unnecessary.includes(name)) return 'remove it'
  const near = nearestWord(name, known)
  return near === undefined ? undefined : `did you mean ${near}?`
}

/** Throws `INVALID_ARGUMENT`, showing `example`, unless `options` is an object. */
export function checkIsObject(options: unknown, example: string): void {
  if (typeof options === 'object' && options !== null) return
  throw new SluiceError('INVALID_ARGUMENT', `options must be an object, such as ${example}`)
}

/**
 * Throws `INVALID_ARGUMENT` for options of other Kafka clients instead of ignoring them. A consumer that ignored
 * `fromBeginning` would make the topic look empty.
 */
export function rejectForeignOptions(options: object): void {
  const foreign = Object.keys(options).find((name) => Object.hasOwn(equivalents, name))
  if (foreign === undefined) return
  const message = `there is no option ${foreign}, ${hintFor(foreign)}`
  throw new SluiceError('INVALID_ARGUMENT', message)
}

/**
 * Throws `INVALID_ARGUMENT` for an unknown option of `owner`. `hints` maps the option names of other libraries to
 * advice.
 */
export function checkNames(
  owner: string,
  options: object,
  known: readonly string[],
  hints: Readonly<Record<string, string>> = {},
): void {
  const name = Object.keys(options).find((each) => !known.includes(each))
  if (name === undefined) return
  throw new SluiceError('INVALID_ARGUMENT', unknownOptionMessage(owner, name, known, hints))
}

/**
 * Checks the options of a call that deletes or changes something. An unknown option is rejected: if a misspelled
 * selector or a `dryRun` were ignored, the call would affect more than the caller meant. `signal` and `timeoutMs` are
 * always known.
 */
export function checkSelector(owner: string, options: object, known: readonly string[] = []): void {
  checkFields(owner, options, [...known, 'signal', 'timeoutMs'])
}

/** Throws `INVALID_ARGUMENT` unless `fields` is an object in which only `known` fields have a value. */
export function checkFields(owner: string, fields: object, known: readonly string[]): void {
  if (
    typeof (fields as unknown) !== 'object' ||
    (fields as unknown) === null ||
    Array.isArray(fields)
  )
    throw new SluiceError('INVALID_ARGUMENT', `${owner} takes an object with ${known.join(', ')}`)
  const [name] =
    Object.entries(fields).find(([key, value]) => value !== undefined && !known.includes(key)) ?? []
  if (name === undefined) return
  // The hints for options of other Kafka clients are about producers and consumers.
  const near = nearestWord(name, known)
  const hint = near === undefined ? `valid options: ${known.join(', ')}` : `did you mean ${near}?`
  throw new SluiceError('INVALID_ARGUMENT', `${owner} has no option ${name}, ${hint}`)
}

/** Like `checkNames`, but an unknown option may be `undefined`. */
export function rejectUnknown(
  owner: string,
  options: object,
  known: readonly string[],
  hints: Readonly<Record<string, string>> = {},
): void {
  for (const [name, value] of Object.entries(options))
    if (value !== undefined && !known.includes(name))
      throw new SluiceError('INVALID_ARGUMENT', unknownOptionMessage(owner, name, known, hints))
}

/** The message that `owner` has no such option, with a hint at what to use instead. */
export function unknownOptionMessage(
  owner: string,
  name: string,
  known: readonly string[],
  hints: Readonly<Record<string, string>>,
): string {
  const specific = Object.hasOwn(hints, name) ? hints[name] : undefined
  const hint = specific ?? hintFor(name, known) ?? `valid options: ${known.join(', ')}`
  return `${owner} has no option ${name}, ${hint}`
}
