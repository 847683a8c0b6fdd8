/** What an application sees of each accepted difference that is stricter than Kafka, before it continues. */

/** librdkafka is absent if it has no such call. */
export interface Outcomes {
  readonly java: string
  readonly librdkafka?: string
  /** The case needs several brokers, or a controller listener. */
  readonly needsProcesses?: true
}

const both = (outcome: string): Outcomes => ({ java: outcome, librdkafka: outcome })
const rejectsNothing = 'No request fails that succeeds on Kafka.'
const neverSent = 'Neither client can send such a request.'

/** By the first words of the difference: its cases, or why it needs none. */
export const casesByDifference: Readonly<
  Record<string, string | Readonly<Record<string, Outcomes>>>
> = {
  '`flush.messages` is 1': rejectsNothing,
  'A producer’s first batch': {
    recreatedTopic: both('all in order'),
    recreatedTransactional: both('all in order'),
  },
  'A partition that is named twice': neverSent,
  'A batch with misnumbered': neverSent,
  'A follower returns': { formerLeader: { ...both('no error'), needsProcesses: true } },
  'InitProducerId from a fenced': rejectsNothing,
  'WriteTxnMarkers aborts': {
    operatorAbort: { java: 'ProducerFencedException, InvalidTxnStateException, all in order' },
  },
  'A transactional write with an empty': {
    emptyTransactionalId: { java: 'ConfigException', librdkafka: '_NOT_CONFIGURED' },
  },
  'TxnOffsetCommit rejects a negative': {
    negativeOffset: { java: 'IllegalArgumentException', librdkafka: 'no error' },
  },
  'DescribeProducers returns': rejectsNothing,
  'A member cannot commit': {
    foreignCommit: { java: 'CommitFailedException', librdkafka: 'STALE_MEMBER_EPOCH' },
    foreignTransactionalCommit: { java: 'CommitFailedException', librdkafka: 'ILLEGAL_GENERATION' },
  },
  'The empty group ID': {
    emptyGroupId: { java: 'InvalidGroupIdException', librdkafka: 'ValueError' },
  },
  'A classic group that no member': rejectsNothing,
  'While a downgraded': { joinDuringDowngrade: both('no error') },
  'A pattern has at most': {
    longPattern: { java: 'InvalidRegularExpression', librdkafka: '_FATAL' },
  },
  'A pattern subscription never': { reservedPrefix: both('2 partitions') },
  'A share session belongs': 'A share consumer has one connection to each leader.',
  'An acknowledgement that starts': neverSent,
  'AlterShareGroupOffsets for an unknown': 'Both products fail a request for an unknown topic.',
  'A streams member that joins': rejectsNothing,
  'FindCoordinator rejects': neverSent,
  'CreateAcls rejects': {
    hostNameAcl: { java: 'InvalidRequestException', librdkafka: 'INVALID_REQUEST' },
  },
  'AlterClientQuotas rejects': { unknownQuota: { java: 'InvalidRequestException' } },
  '`retention.bytes` below': {
    negativeRetention: { java: 'InvalidConfigurationException', librdkafka: 'INVALID_CONFIG' },
  },
  'Deleting an unknown config': {
    unknownConfig: { java: 'InvalidConfigurationException', librdkafka: 'INVALID_CONFIG' },
  },
  'A node’s own `min.insync.replicas`': rejectsNothing,
  'A `max.message.bytes` outside':
    'The request succeeds, and a larger batch gets the same error as above any other limit.',
  'A controller listener does not': {
    topicAtController: { java: 'UnsupportedEndpointTypeException', needsProcesses: true },
  },
  'Metadata with a null name': rejectsNothing,
  'OffsetFetch for all topics': {
    pendingOffset: { java: 'no error', librdkafka: 'UNSTABLE_OFFSET_COMMIT' },
  },
  'DeleteShareGroupOffsets has': 'Kafka returns the same error once the group has had offsets.',
  'The topic and group configs that are': rejectsNothing,
}
