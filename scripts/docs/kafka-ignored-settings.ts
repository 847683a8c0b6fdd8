/**
 * The consequence of each Kafka setting that Sluice ignores. The server decides which settings those are
 * (`config/kafka-keys.ts`). Each belongs to the first rule that matches it, and the page fails if none does.
 */

/** A pattern of setting names, and what a user gets instead. */
export type SettingRule = readonly [pattern: RegExp, consequence: string]

/** Broker settings that change behaviour in Kafka, by area. */
export const behaviourRules: Readonly<Record<string, readonly SettingRule[]>> = {
  'Connections and quotas': [
    [/^connections\.max\.idle\.ms$/, 'An idle Kafka connection is closed after ten minutes.'],
    [/^socket\.request\.max\.bytes$/, 'A request may have up to 100 MiB.'],
    [/^queued\.max\.request/, '`socket.memory.max.bytes` limits the memory of pending requests.'],
    [
      /^max\.incremental\.fetch\.session|^group\.share\.max\.share\.sessions$/,
      'Sessions are limited per connection, so one client cannot evict the session of another.',
    ],
    [
      /^max\.request\.partition\.size\.limit$/,
      'DescribeTopicPartitions returns up to 2,000 partitions per page.',
    ],
    [/^client\.quota\.callback/, 'The plug-in is not loaded. Only configured quotas apply.'],
    [/quota\.window\./, 'Quotas and throttles apply, but their burst allowance is fixed.'],
  ],
  Groups: [
    [
      /^(group\.)?streams\.(acceptable\.recovery\.lag|\w+\.warmup\.replicas|(min\.)?task\.offset\.interval\.ms)$/,
      'Kafka Streams gets no warm-up tasks, and reports its task offsets every 60 s.',
    ],
    [
      /^(group\.)?streams\.(assignors|assignor\.name|rack\.aware\.assignment\.tags)$/,
      'Streams groups always use the built-in sticky assignor, which ignores client tags.',
    ],
    [
      /^group\.streams\.topology\.description\./,
      'The plug-in is not loaded, so no topology descriptions are stored.',
    ],
    [/\.assignor\.offload\.enable$/, 'The coordinator computes assignments in its own thread.'],
    [
      /^errors\.deadletterqueue\.(auto\.create|topic\.name\.prefix)|^group\.share\.dlq\./,
      'A dead-letter topic is never created automatically. It can have any name, and needs `errors.deadletterqueue.group.enable=true`.',
    ],
    [
      /^group\.(consumer|share|streams)\.max\.size$/,
      '`group.max.size` limits the members of groups of every type.',
    ],
    [
      /^group\.(consumer|share|streams)\.(min|max)\./,
      'A user with AlterConfigs on a group may choose any value in the [fixed range](configuration.md#group-settings) of its setting.',
    ],
    [
      /^group\.(consumer|share)\.assignors$/,
      'Consumer groups always offer `uniform`, the default, and `range`. Custom assignors are not loaded.',
    ],
    [
      /^(group\.)?share\.assignment\.interval\.ms$/,
      'A share group needs no assignment step: every member reads all partitions of its topics.',
    ],
    [/^group\.coordinator\.rebalance\.protocols$/, 'No group protocol can be turned off.'],
    [
      /^group\.consumer\.migration\.policy$/,
      'A running group can always change between the classic and the consumer protocol.',
    ],
    [
      /^group\.consumer\.regex\.refresh/,
      'A pattern subscription gets a new topic at the next heartbeat.',
    ],
    [/^group\.share\.persister/, 'Share group state is always stored in `__share_group_state`.'],
  ],
  'Transactions and internal topics': [
    [/^transaction\.partition\.verification/, 'Transactional writes are always verified.'],
    [/^transaction\.two\.phase/, 'Producers cannot use two-phase commit.'],
    [
      /^(transaction\.state\.log|share\.coordinator\.state\.topic)\.min\.isr$/,
      'The cluster’s `min.insync.replicas` applies, unless you set it on the internal topic.',
    ],
    [
      /^(offsets\.topic|transaction\.state\.log|share\.coordinator\.state\.topic)\.(segment|compression)/,
      'Coordinators write uncompressed records into segments of 100 MiB.',
    ],
  ],
  Storage: [
    [
      /^log\.flush\.(interval\.messages|scheduler)|^flush\.ms$/,
      '`log.flush` and `log.flush.interval.ms` decide when records are synced. Through Kafka’s admin API, `log.flush.interval.messages` sets `log.flush`.',
    ],
    [
      /^log\.cleaner\.enable$/,
      'Compaction cannot be turned off for a broker. Change the topic’s `cleanup.policy`.',
    ],
    [
      /^max\.decompressed\.message\.bytes$/,
      'Decompression has fixed limits. `max.message.bytes` limits the compressed batch.',
    ],
    [
      /^(log\.)?remote\.copy\.lag\./,
      'Records are uploaded when they fill an object, or after `remote.log.upload.interval.ms`.',
    ],
    [/^compression\.\w+\.level$/, 'A broker that recompresses a batch uses a fixed level.'],
    [/^(log\.roll|segment)\.jitter\./, 'Segments roll without a random delay.'],
    [
      /^remote\.log\.(storage|metadata)\./,
      'Tiered storage plug-ins are not loaded. Set `remote.log.storage.url` to use the built-in store.',
    ],
    [
      /^follower\.fetch\.last\.tiered/,
      'A new replica of a tiered partition copies everything that its leader has locally.',
    ],
  ],
  Cluster: [
    [
      /^controlled\.shutdown\.enable$/,
      'A stopping broker always tries to hand over its leaderships, for up to `controlled.shutdown.timeout.ms`.',
    ],
    [
      /^controller\.quorum\.auto\.join/,
      'A new controller stays an observer until you [add it as a voter](../operate/scaling.md#add-a-controller).',
    ],
    [
      /^(initial\.broker\.registration\.timeout|server\.max\.startup\.time)\.ms$/,
      'A broker that cannot reach a controller keeps trying instead of exiting.',
    ],
    [/^unstable\./, 'Unreleased APIs and features of Kafka cannot be turned on.'],
  ],
  Security: [
    [/^sasl\.kerberos\./, 'Kerberos is not supported. Use SCRAM, OAUTHBEARER or mutual TLS.'],
    [/^delegation\.token\./, 'Delegation tokens are not supported.'],
    [
      /^sasl\.oauthbearer\.allow\.unverified\./,
      'The audience of a token is always checked. Its issuer is checked only if `sasl.oauthbearer.expected.issuer` is set.',
    ],
    [
      /^sasl\.oauthbearer\.scope\.claim/,
      'The scopes of a token are not read. ACLs decide what its user may do.',
    ],
    [
      /^sasl\.(mechanism\.|login\.|client\.|oauthbearer\.(?!jwks))/,
      'Nodes authenticate to each other with a certificate, or with SCRAM and the password in `sasl.jaas.config`. They obtain no OAuth tokens and load no login classes.',
    ],
    [/^connection\.failed\.authentication/, 'A failed authentication is always delayed by 100 ms.'],
    [
      /^early\.start\.listeners$/,
      'Until a node has loaded the ACLs, each of its listeners serves only super users.',
    ],
    [
      /^ssl\.allow\./,
      'A replaced certificate is accepted even if its subject or alternative names differ.',
    ],
    [
      /^ssl\.(key|trust)store\.type$/,
      'PEM and PKCS12 are detected from the file. JKS, Kafka’s default, is rejected: convert it with `keytool -importkeystore -deststoretype PKCS12`.',
    ],
    [
      /^ssl\.(protocol|provider|\w+manager|secure\.random)|^security\.providers$/,
      'TLS comes from Node.js, so Java providers, including FIPS ones, are not used. `ssl.enabled.protocols` selects the versions.',
    ],
  ],
  Monitoring: [
    [
      /^(kafka\.)?metrics?\.|^controller\.performance\./,
      'Reporters are not loaded, and there is no JMX. Scrape [`/metrics`](metrics.md).',
    ],
    [/^telemetry\./, 'Clients do not push their metrics to brokers (KIP-714).'],
  ],
}

/** Broker settings that tune parts of Kafka's implementation. They need no replacement. */
export const tuningRules: readonly SettingRule[] = [
  [
    /threads|thread\.pool|^num\.replica\.fetchers$|pending\.tasks$/,
    'There are no thread pools to size. To use more cores, set `broker.processes`.',
  ],
  [/purgatory/, 'Completed requests need no periodic purge.'],
  [
    /^(log\.)?(index\.|preallocate$)|^segment\.index\.|^remote\.log\.index\.|checkpoint\.interval/,
    'Sluice has its own storage format, without Kafka’s index and checkpoint files.',
  ],
  [
    /^replica\.(fetch|socket)\./,
    'Followers fetch over gRPC. `replica.fetch.response.max.bytes` and `replica.fetch.wait.max.ms` tune them.',
  ],
  [
    /^(internal\.)?metadata\.|^controller\.(quorum|socket)\./,
    'The metadata log chooses its own batch sizes, segment sizes and retries.',
  ],
  [/^socket\./, 'Socket buffers, the listen backlog and connection timeouts are not configurable.'],
  [
    /buffer\.|\.linger\.ms$|^sasl\.server\.max\.receive\.size$|\.records\.per\.snapshot$/,
    'These buffers and batches are not configurable.',
  ],
  [
    /(timeout|interval|backoff(\.max)?|wait|delay)\.ms$|\.retry\.jitter$/,
    'Internal timeouts, retries and cleanup tasks have their own timing. Expiry settings such as `transactional.id.expiration.ms` still apply.',
  ],
]

/** Topic settings that no broker rule covers. */
export const topicRules: readonly SettingRule[] = [
  [
    /^message\.(format|downconversion)\./,
    'As in Kafka 4, records are never converted to an older format.',
  ],
  [
    /^message\.timestamp\.difference\./,
    'As in Kafka 4, use `message.timestamp.before.max.ms` and `message.timestamp.after.max.ms`.',
  ],
  [/^internal\.segment\.bytes$/, 'This exists for Kafka’s own tests. Use `segment.bytes`.'],
]
