/** The handwritten content of the Kafka compatibility page: what each difference means for a user. */

const internal =
  'Used only between Kafka nodes. Sluice nodes use gRPC, so they cannot join a Kafka cluster.'

/** Must list every Kafka API that Sluice does not serve. */
export const missingApis: readonly (readonly [RegExp, string])[] = [
  [/DelegationToken$/, 'No delegation tokens. Use SCRAM or OAUTHBEARER.'],
  [/Telemetry/, 'Clients do not push their metrics to brokers (KIP-714). They work normally.'],
  [
    /^StreamsGroupTopologyDescriptionUpdate$/,
    'Kafka Streams does not send its topology description (KIP-1331). It works normally.',
  ],
  [
    /^UnregisterController$/,
    '`kafka-cluster.sh unregister-controller` reports that the cluster does not support it.',
  ],
  [
    /^(Vote|(Begin|End)QuorumEpoch|FetchSnapshot|UpdateRaftVoter|AlterPartition|Envelope|Broker(Registration|Heartbeat)|ControllerRegistration|AllocateProducerIds|AssignReplicasToDirs|\w+ShareGroupState(Summary)?)$/,
    internal,
  ],
]

/** Must list every API for which Sluice supports fewer versions than Kafka. */
export const versionNotes: Readonly<Record<string, string>> = {
  Fetch: 'Version 18 concerns only Kafka’s own replicas.',
  ListOffsets:
    'Versions 9 to 11 query tiered-storage offsets and add a timeout. Clients fall back to version 8, but cannot look up the latest tiered offset or the earliest offset pending upload.',
  Metadata:
    'Version 13 lets a broker tell clients to bootstrap again (KIP-1102). Clients fall back to version 12.',
  InitProducerId: 'Version 6 (two-phase commit, KIP-939) is unstable in Kafka.',
  AddPartitionsToTxn: 'Versions 4 and 5 are used only between Kafka brokers.',
  DescribeLogDirs: 'Version 5 reports cordoned directories. Clients fall back to version 4.',
  ApiVersions:
    'Version 5 lets a broker detect a misrouted connection (KIP-1242). Clients repeat the request in version 4, which takes one more round trip per connection.',
  TxnOffsetCommit:
    'Version 6 identifies topics by ID (KIP-1319). Clients fall back to version 5, with topic names.',
  DeleteGroups:
    'Version 3 adds an error message. Clients fall back to version 2, and get only the error code.',
  StreamsGroupHeartbeat:
    'Version 1 lets a broker request a topology description (KIP-1331) and report missing client tags. Clients fall back to version 0.',
  StreamsGroupDescribe:
    'Version 1 adds the topology description (KIP-1331) and the assignor’s name (KIP-1357). Clients fall back to version 0, unless they request the description.',
}

/** Must list every setting whose default differs from Kafka's. */
export const defaultNotes: Readonly<Record<string, string>> = {
  'auto.create.topics.enable': 'Create a topic before its first use, or turn this on.',
  'controller.quorum.election.timeout.ms': 'Faster controller failover.',
  'controller.quorum.fetch.timeout.ms': 'Faster controller failover.',
  'controller.quorum.request.timeout.ms': 'Faster controller failover.',
  'default.replication.factor':
    '3 replicas. In a smaller cluster, a topic gains them as brokers join.',
  'fetch.max.bytes': 'A fetch response is smaller, so a consumer sends more fetches.',
  'group.consumer.assignment.interval.ms': 'Every membership change is assigned at once.',
  'group.streams.assignment.interval.ms': 'Every membership change is assigned at once.',
  'group.streams.heartbeat.interval.ms': 'Follows the setting for consumer groups, 5 s by default.',
  'group.streams.initial.rebalance.delay.ms':
    'The first member gets all tasks at once, and hands some over as others join.',
  'group.streams.session.timeout.ms': 'Follows the setting for consumer groups, 45 s by default.',
  'group.max.size': 'A larger group is rejected with `GROUP_MAX_SIZE_REACHED`.',
  'leader.imbalance.check.interval.ms':
    'Leadership returns to the preferred replica soon after a restart.',
  'log.cleaner.io.max.bytes.per.second': 'Compaction is throttled.',
  'min.insync.replicas': '2 for a replication factor of 3 or more, otherwise 1.',
  'offsets.retention.minutes':
    'Committed offsets do not expire, so a stopped group neither skips nor repeats records. Delete unused groups.',
  'remote.log.manager.task.interval.ms': 'Uploads start sooner.',
  'replica.fetch.response.max.bytes': 'Followers fetch in smaller responses.',
  'replica.fetch.wait.max.ms':
    'Fewer fetches on an idle cluster. New records still wake a fetch at once.',
  'replica.lag.time.max.ms': 'A slow follower leaves the ISR sooner.',
  'sasl.enabled.mechanisms': 'Kerberos is not supported.',
  'share.coordinator.state.topic.num.partitions': 'Fewer internal partitions.',
}

/** Each row is a KIP, its feature and its status. */
export const kips: readonly (readonly [string, string, string])[] = [
  [
    '13, 55, 124, 219, 599',
    'Quotas for bandwidth, request time and controller mutations',
    'Supported',
  ],
  [
    '32',
    'Record timestamps',
    'Supported. Retention counts from the later of a record’s timestamp and its append.',
  ],
  ['48', 'Delegation tokens', 'Not supported'],
  [
    '58, 354, 534',
    'Log compaction lags and tombstone retention',
    'Supported. Unlike in Kafka, a tombstone also [stays until every group has read it](../operate/retention-compaction.md#tombstones).',
  ],
  ['73, 455, 860', 'Partition reassignment and replication throttling', 'Supported'],
  ['98, 360, 447, 664', 'Idempotent producers, transactions and their tools', 'Supported'],
  ['101, 279, 320', 'Leader epochs and truncation detection', 'Supported'],
  ['107', 'DeleteRecords', 'Supported'],
  [
    '113, 858, 1066',
    'Several log directories, moves between them, cordoning',
    'Supported. Cordoning applies to all directories of a broker.',
  ],
  ['227', 'Incremental fetch sessions', 'Supported. A session belongs to its connection.'],
  ['345, 394, 429, 814', 'Classic groups: static membership, cooperative rebalancing', 'Supported'],
  ['368', 'SASL re-authentication', 'Supported'],
  [
    '392',
    'Fetch from follower',
    'Supported with `RackAwareReplicaSelector`. Other selector classes are ignored. A follower that cannot serve a consumer sends it back to the leader: see [Fetch from follower](../operate/networking.md#fetch-from-follower).',
  ],
  [
    '405, 950',
    'Tiered storage',
    'Supported with a built-in S3 or file store, in Sluice’s own format. No plug-ins.',
  ],
  ['584', 'Feature levels', 'Supported'],
  [
    '595, 630, 853, 996',
    'KRaft quorum, snapshots, voter changes, pre-vote',
    'Same design, over gRPC. Change voters with `sluice quorum` or `kafka-metadata-quorum`.',
  ],
  ['612', 'Connection rate limits', 'Supported, per broker, listener and IP address'],
  ['714', 'Client telemetry', 'Not supported'],
  [
    '801',
    'StandardAuthorizer (ACLs)',
    'Supported. Unlike in Kafka, authentication turns it on, the nodes’ SASL user is a super user, and removing a user or changing its password ends its sessions.',
  ],
  ['848', 'Consumer group protocol', 'Supported, also in one group with classic members'],
  ['890', 'Transaction verification and an epoch per transaction', 'Supported'],
  [
    '919',
    'Admin tools with `--bootstrap-controller`',
    'Supported. Topics are created and deleted only through brokers',
  ],
  [
    '932, 1191, 1226',
    'Share groups, their dead-letter topics and lag',
    'Supported. Retention spares [dead-letter records](../build/dead-letter-queues.md#retention) and the [unfinished jobs of a queue](../build/queue-retries.md#retention), which rejects writes at `retention.bytes`.',
  ],
  ['939', 'Two-phase commit', 'Not supported'],
  ['951', 'Leader hints in Produce, Fetch and share responses', 'Supported'],
  ['966', 'Eligible leader replicas', 'Supported'],
  ['1071', 'Streams group protocol', 'Supported, with standby replicas'],
]

/** What Kafka 4.4 added. Each row is a feature, whether Sluice serves it, and what a user of 4.4 gets. */
export const newInRelease: readonly (readonly [string, string, string])[] = [
  [
    'Dead-letter topics of share groups (KIP-1191)',
    'Yes',
    'Always available, although `share.version` is shown as 1. [Create the topic yourself](../build/share-consumers.md), under any name.',
  ],
  ['Static members of streams groups', 'Yes', 'Set `group.instance.id`.'],
  [
    'Task offsets in streams group heartbeats',
    'Partly',
    'StreamsGroupDescribe returns them. They do not affect the assignment of Kafka Streams, which gets no warm-up tasks.',
  ],
  [
    'Custom and rack-aware assignors for streams groups, and the assignor’s name (KIP-1357)',
    'No',
    'The built-in sticky assignor places standby replicas without regard to client tags.',
  ],
  [
    'Topology descriptions of streams groups (KIP-1331)',
    'No',
    'Applications run as on a Kafka broker without the plug-in. `kafka-streams-groups.sh --describe --topology` fails.',
  ],
  [
    'Detection of misrouted connections (KIP-1242)',
    'No',
    '`metadata.cluster.check.enable` has no effect in a client.',
  ],
  ['Topic IDs in transactional offset commits (KIP-1319)', 'No', 'Producers send topic names.'],
  ['CIDR ranges as ACL hosts', 'No', 'Such an ACL is rejected. Create an ACL for each IP address.'],
  [
    'Unregistering a controller',
    'No',
    'Run `kafka-metadata-quorum.sh remove-controller` without `--unregister`.',
  ],
  [
    'Delayed uploads to tiered storage (`remote.copy.lag.ms`, `remote.copy.lag.bytes`)',
    'No',
    'The settings are [ignored](#ignored-topic-and-group-settings).',
  ],
  [
    'A limit on the decompressed size of a record (`max.decompressed.message.bytes`)',
    'No',
    'The setting is [ignored](#ignored-topic-and-group-settings).',
  ],
  [
    'OAUTHBEARER requires an expected audience and issuer',
    'Partly',
    'The audience is always required. The issuer is checked only if you set `sasl.oauthbearer.expected.issuer`.',
  ],
  [
    'Assignment in a background thread (`assignor.offload.enable`)',
    'No',
    'The settings are [ignored](#ignored-topic-and-group-settings).',
  ],
  [
    '`metadata.version` 4.4-IV0 to 4.4-IV2',
    'No',
    '`kafka-features.sh upgrade --release-version 4.4` raises Sluice’s features to their highest levels. `describe` still shows 4.3-IV0.',
  ],
  [
    'Errors `GROUP_DELETION_FAILED`, `STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED` and `CONTROLLER_ID_NOT_REGISTERED`',
    'No',
    'Sluice never returns them.',
  ],
  ['`kafka-cluster.sh api-versions`', 'Yes', 'Lists the versions under [APIs](#apis).'],
  [
    'The rack-aware partitioner, asynchronous DNS resolution of bootstrap servers, and transactional state stores',
    'Not needed',
    'These run in the client. The partitioner uses the brokers’ `broker.rack`.',
  ],
]

/** Each row is a client, its version and how it is tested. */
export const testedClients: readonly (readonly [string, string, string])[] = [
  ['kafkajs', '2.2.4', 'Every CI run'],
  ['@platformatic/kafka', '2.20.0', 'Every CI run'],
  ['Kafka’s Java clients and command-line tools', '4.4.0', '`npm run interop`'],
  ['Kafka Streams, with exactly-once and both group protocols', '4.4.0', '`npm run interop`'],
  ['Kafka Connect and MirrorMaker 2', '4.4.0', '`npm run interop`'],
  [
    'librdkafka, with part of its own test suite',
    'that of @confluentinc/kafka-javascript 1.11.1',
    '`npm run interop`',
  ],
  ['franz-go', '1.22.6', '`npm run interop`'],
  [
    'Schema registry clients: confluent-kafka (Python), @confluentinc/schemaregistry, @kafkajs/confluent-schema-registry',
    '2.17.0, 1.10.1, 4.1.0',
    '`npm run interop`',
  ],
  ['Flink, with exactly-once', '2.2.1', '`npm run interop -- apps`'],
  ['Spark Structured Streaming', '4.3.0', '`npm run interop -- apps`'],
  ['Spark batch queries', '4.3.0', 'Once, against Sluice 0.1.0. Not automated.'],
  ['Debezium for PostgreSQL', '3.7.1', '`npm run interop -- apps`'],
  [
    'Spring for Apache Kafka, with transactions and retry topics',
    '4.2.0',
    '`npm run interop -- apps`',
  ],
  ['NestJS microservices', '12.1.1', 'Once, against Sluice 0.1.0. Not automated.'],
]

/** What an operator cannot use. A difference in the response to a request belongs in `kafka-accepted-differences.ts`. */
export const missingFeatures: readonly (readonly [string, string])[] = [
  ['Kerberos (GSSAPI)', 'Use SCRAM, OAUTHBEARER or client certificates.'],
  ['JKS keystores and truststores', 'Convert them to PKCS12 or PEM.'],
  [
    'Java plug-ins: authorizers other than StandardAuthorizer, policies, config providers, principal builders and metric reporters',
    'None. See [Settings that stop a node](#settings-that-stop-a-node).',
  ],
  [
    'Adding partitions with Kafka’s tools to a compacted topic with records, or to a topic with Streams state',
    'Keys would miss their tombstones and state, so CreatePartitions gets `POLICY_VIOLATION`. See [Add partitions](../operate/scaling.md#add-partitions) for the override.',
  ],
  [
    'An unlimited number of recently active producers',
    'Beyond `producer.state.max.bytes`, or 15,000 in a partition, new producers get a retriable error, so that the retries of known ones stay deduplicated. Reuse producers.',
  ],
  [
    'An unlimited number of groups',
    'Offsets do not expire, so a coordinator at `coordinator.state.max.bytes` rejects new groups. Delete unused ones.',
  ],
  ['JMX', 'Scrape [`/metrics`](metrics.md).'],
  ['Opening Kafka’s data directories', '[Mirror the topics](../migrate/from-kafka.md).'],
]

/** When a broker closes a connection instead of serving it. Each row is a situation, then Kafka's and Sluice's behaviour. */
export const connectionHandling: readonly (readonly [string, string, string])[] = [
  [
    'The broker is starting',
    'Accepts no connections.',
    'Accepts them, and closes each at its first request after ApiVersions and authentication.',
  ],
  [
    'The broker is at `max.connections`',
    'Leaves new connections waiting.',
    'Closes them. [Connection limits](../operate/quotas.md#connection-limits) do not apply to controller listeners.',
  ],
  [
    'A client’s certificate is not trusted',
    'Sends a TLS alert.',
    'May close the connection without an alert. The node’s log gives the reason.',
  ],
]
