# Generated from the declarations of the settings. Regenerate it: npm run docs
ignoredPrefixes: ["remote.log.","zookeeper.ssl.","config.providers.","delegation.token.","password.encoder.","sasl.kerberos.","sasl.login.","sasl.oauthbearer.assertion.","sasl.oauthbearer.client.credentials.","sasl.oauthbearer.jwks.endpoint.retry."]
rules:
  add.partitions.to.txn.retry.backoff.max.ms: {}
  add.partitions.to.txn.retry.backoff.ms: {}
  advertised.host.name: {}
  advertised.listeners: {"expected":"a list of NAME://host:port","isString":true,"isList":true}
  advertised.port: {}
  allow.everyone.if.no.acl.found: {"expected":"true or false","pattern":"(?i)^(true|false)$"}
  alter.config.policy.class.name: {"expected":"empty, because Sluice lacks this feature","pattern":"^$"}
  alter.log.dirs.replication.quota.window.num: {}
  alter.log.dirs.replication.quota.window.size.seconds: {}
  audit.log.topic: {"expected":"a topic name","pattern":"^[A-Za-z0-9._-]{1,249}$","isString":true}
  authorizer.class.name: {"expected":"one of org.apache.kafka.metadata.authorizer.StandardAuthorizer","pattern":"(?i)^(|org\\.apache\\.kafka\\.metadata\\.authorizer\\.StandardAuthorizer)$"}
  auto.create.topics.enable: {"expected":"true or false","pattern":"(?i)^(true|false)$"}
  auto.include.jmx.reporter: {}
  auto.leader.rebalance.enable: {"expected":"true or false","pattern":"(?i)^(true|false)$"}
  background.threads: {}
  backup.encryption.key: {"isString":true}
  backup.interval.ms: {"expected":"an integer of at least 100","pattern":"^-?\\d{1,16}$","min":100,"max":9007199254740991,"allowsUnlimited":true}
  backup.pause.max.ms: {"expected":"an integer from 1 to 30000","pattern":"^-?\\d{1,16}$","min":1,"max":30000}
  backup.restore.from: {"isString":true}
  backup.retention.ms: {"expected":"an integer of at least 0","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"allowsUnlimited":true}
  backup.series.id: {"expected":"an ID of 22 characters","pattern":"^[A-Za-z0-9_-]{22}$","isString":true}
  backup.topics: {"expected":"a regular expression for topic names, such as .* or orders|payments","pattern":"[|([{]|^(?:[\\w.+*?^$-]|\\\\.|[^\\w.+*?^$\\\\-][*?])*$","isRegex":true,"isString":true}
  broker.demotion.enable: {"expected":"true or false","pattern":"(?i)^(true|false)$"}
  broker.demotion.latency.ms: {"expected":"an integer from 5 to 3600000","pattern":"^-?\\d{1,16}$","min":5,"max":3600000}
  broker.demotion.recovery.ms: {"expected":"an integer from 1000 to 3600000","pattern":"^-?\\d{1,16}$","min":1000,"max":3600000}
  broker.demotion.round.trip.ms: {"expected":"an integer from 5 to 3600000","pattern":"^-?\\d{1,16}$","min":5,"max":3600000}
  broker.heartbeat.interval.ms: {"expected":"an integer of at least 10","pattern":"^-?\\d{1,16}$","min":10,"max":9007199254740991,"allowsUnlimited":true}
  broker.host.id: {"expected":"an integer from 0 to 2147483647, or -1","pattern":"^-?\\d{1,16}$","min":0,"max":2147483647,"also":-1,"allowsUnlimited":true}
  broker.id.generation.enable: {}
  broker.id: {"expected":"an integer from 0 to 2147483647","pattern":"^-?\\d{1,16}$","min":0,"max":2147483647}
  broker.processes.hang.timeout.ms: {"expected":"an integer of at least 2000","pattern":"^-?\\d{1,16}$","min":2000,"max":9007199254740991,"allowsUnlimited":true}
  broker.processes.port.step: {"expected":"an integer from 0 to 10000","pattern":"^-?\\d{1,16}$","min":0,"max":10000}
  broker.processes: {"expected":"an integer from 1 to 64","pattern":"^-?\\d{1,16}$","min":1,"max":64}
  broker.rack: {"isString":true}
  broker.reachability.check.enable: {"expected":"true or false","pattern":"(?i)^(true|false)$"}
  broker.session.timeout.ms: {"expected":"an integer of at least 100","pattern":"^-?\\d{1,16}$","min":100,"max":9007199254740991,"allowsUnlimited":true}
  client.quota.callback.class: {}
  compression.gzip.level: {}
  compression.lz4.level: {}
  compression.type: {"expected":"one of producer, none, uncompressed, gzip, snappy, lz4, zstd","pattern":"(?i)^(producer|none|uncompressed|gzip|snappy|lz4|zstd)$"}
  compression.zstd.level: {}
  config.providers: {"expected":"empty, because Sluice lacks this feature","pattern":"^$"}
  connection.failed.authentication.delay.ms: {}
  connections.max.idle.ms: {}
  connections.max.reauth.ms: {"expected":"an integer of at least 0","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"allowsUnlimited":true}
  control.plane.listener.name: {}
  controlled.shutdown.enable: {}
  controlled.shutdown.max.retries: {}
  controlled.shutdown.retry.backoff.ms: {}
  controlled.shutdown.timeout.ms: {"expected":"an integer of at least 0","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"allowsUnlimited":true}
  controller.crash.evidence.enable: {"expected":"true or false","pattern":"(?i)^(true|false)$"}
  controller.listener.names: {"isString":true,"isList":true}
  controller.message.queue.size: {}
  controller.performance.always.log.threshold.ms: {}
  controller.performance.sample.period.ms: {}
  controller.quorum.append.linger.ms: {}
  controller.quorum.auto.join.enable: {}
  controller.quorum.bootstrap.servers: {"expected":"a list of host:port","isString":true,"isList":true}
  controller.quorum.election.backoff.max.ms: {}
  controller.quorum.election.timeout.ms: {"expected":"an integer of at least 20","pattern":"^-?\\d{1,16}$","min":20,"max":9007199254740991,"allowsUnlimited":true}
  controller.quorum.fetch.max.bytes: {}
  controller.quorum.fetch.max.wait.ms: {"expected":"an integer of at least 5","pattern":"^-?\\d{1,16}$","min":5,"max":9007199254740991,"allowsUnlimited":true}
  controller.quorum.fetch.snapshot.max.bytes: {}
  controller.quorum.fetch.timeout.ms: {"expected":"an integer of at least 50","pattern":"^-?\\d{1,16}$","min":50,"max":9007199254740991,"allowsUnlimited":true}
  controller.quorum.request.timeout.ms: {"expected":"an integer of at least 20","pattern":"^-?\\d{1,16}$","min":20,"max":9007199254740991,"allowsUnlimited":true}
  controller.quorum.restart.wait.ms: {"expected":"an integer of at least -1","pattern":"^-?\\d{1,16}$","min":-1,"max":9007199254740991,"allowsUnlimited":true}
  controller.quorum.retry.backoff.ms: {}
  controller.quorum.voters: {}
  controller.quota.window.num: {}
  controller.quota.window.size.seconds: {}
  controller.socket.timeout.ms: {}
  coordinator.state.max.bytes: {"expected":"an integer of at least 1048576","pattern":"^-?\\d{1,16}$","min":1048576,"max":9007199254740991,"allowsUnlimited":true}
  cordoned.log.dirs: {"expected":"one of none, *","pattern":"(?i)^(none|\\*|)$"}
  create.topic.policy.class.name: {"expected":"empty, because Sluice lacks this feature","pattern":"^$"}
  default.replication.factor: {"expected":"an integer from 1 to 1000, or -1","pattern":"^-?\\d{1,16}$","min":1,"max":1000,"also":-1,"allowsUnlimited":true}
  delete.records.purgatory.purge.interval.requests: {}
  delete.topic.enable: {"expected":"true or false","pattern":"(?i)^(true|false)$"}
  early.start.listeners: {}
  eligible.leader.replicas.enable: {}
  errors.deadletterqueue.auto.create.topics.enable: {}
  errors.deadletterqueue.topic.name.prefix: {}
  fetch.max.bytes: {"expected":"an integer from 1024 to 67108864","pattern":"^-?\\d{1,16}$","min":1024,"max":67108864}
  fetch.purgatory.purge.interval.requests: {}
  file.delete.delay.ms: {"expected":"an integer of at least 0","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"allowsUnlimited":true}
  follower.fetch.last.tiered.offset.enable: {}
  follower.replication.throttled.rate: {"expected":"an integer of at least 1, or -1","pattern":"^-?\\d{1,16}$","min":1,"max":9007199254740991,"also":-1,"allowsUnlimited":true}
  follower.replication.throttled.replicas: {"expected":"a list of * or PARTITION:BROKER","pattern":"^(\\*|\\d{1,10}:\\d{1,10})$","isString":true,"isList":true}
  group.consumer.assignment.interval.ms: {"expected":"an integer from 0 to 60000","pattern":"^-?\\d{1,16}$","min":0,"max":60000}
  group.consumer.assignor.offload.enable: {}
  group.consumer.assignors: {}
  group.consumer.heartbeat.interval.ms: {"expected":"an integer of at least 10","pattern":"^-?\\d{1,16}$","min":10,"max":9007199254740991,"allowsUnlimited":true}
  group.consumer.max.assignment.interval.ms: {}
  group.consumer.max.heartbeat.interval.ms: {}
  group.consumer.max.session.timeout.ms: {}
  group.consumer.max.size: {}
  group.consumer.migration.policy: {}
  group.consumer.min.assignment.interval.ms: {}
  group.consumer.min.heartbeat.interval.ms: {}
  group.consumer.min.session.timeout.ms: {}
  group.consumer.regex.refresh.interval.ms: {}
  group.consumer.session.timeout.ms: {"expected":"an integer of at least 100","pattern":"^-?\\d{1,16}$","min":100,"max":9007199254740991,"allowsUnlimited":true}
  group.coordinator.append.linger.ms: {}
  group.coordinator.background.threads: {}
  group.coordinator.cached.buffer.max.bytes: {}
  group.coordinator.new.enable: {}
  group.coordinator.rebalance.protocols: {}
  group.coordinator.threads: {}
  group.initial.rebalance.delay.ms: {"expected":"an integer of at least 0","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"allowsUnlimited":true}
  group.max.session.timeout.ms: {"expected":"an integer of at least 1","pattern":"^-?\\d{1,16}$","min":1,"max":9007199254740991,"allowsUnlimited":true}
  group.max.size: {"expected":"an integer of at least 1","pattern":"^-?\\d{1,16}$","min":1,"max":9007199254740991,"allowsUnlimited":true}
  group.min.session.timeout.ms: {"expected":"an integer of at least 1","pattern":"^-?\\d{1,16}$","min":1,"max":9007199254740991,"allowsUnlimited":true}
  group.share.assignment.interval.ms: {}
  group.share.assignor.offload.enable: {}
  group.share.assignors: {}
  group.share.delivery.count.limit: {"expected":"an integer from 1 to 1000","pattern":"^-?\\d{1,16}$","min":1,"max":1000}
  group.share.dlq.manager.class.name: {}
  group.share.enable: {}
  group.share.heartbeat.interval.ms: {"expected":"an integer from 10 to 600000","pattern":"^-?\\d{1,16}$","min":10,"max":600000}
  group.share.initialize.retry.interval.ms: {}
  group.share.max.assignment.interval.ms: {}
  group.share.max.delivery.count.limit: {}
  group.share.max.groups: {}
  group.share.max.heartbeat.interval.ms: {}
  group.share.max.partition.max.record.locks: {}
  group.share.max.record.lock.duration.ms: {}
  group.share.max.session.timeout.ms: {}
  group.share.max.share.sessions: {}
  group.share.max.size: {}
  group.share.min.assignment.interval.ms: {}
  group.share.min.delivery.count.limit: {}
  group.share.min.heartbeat.interval.ms: {}
  group.share.min.partition.max.record.locks: {}
  group.share.min.record.lock.duration.ms: {}
  group.share.min.session.timeout.ms: {}
  group.share.partition.max.record.locks: {"expected":"an integer from 1 to 10000","pattern":"^-?\\d{1,16}$","min":1,"max":10000}
  group.share.persister.class.name: {}
  group.share.record.lock.duration.ms: {"expected":"an integer from 1000 to 3600000","pattern":"^-?\\d{1,16}$","min":1000,"max":3600000}
  group.share.session.timeout.ms: {"expected":"an integer from 1000 to 3600000","pattern":"^-?\\d{1,16}$","min":1000,"max":3600000}
  group.streams.acceptable.recovery.lag: {}
  group.streams.assignment.interval.ms: {"expected":"an integer from 0 to 60000","pattern":"^-?\\d{1,16}$","min":0,"max":60000}
  group.streams.assignor.offload.enable: {}
  group.streams.assignors: {}
  group.streams.heartbeat.interval.ms: {"expected":"an integer of at least 10, or -1","pattern":"^-?\\d{1,16}$","min":10,"max":9007199254740991,"also":-1,"allowsUnlimited":true}
  group.streams.initial.rebalance.delay.ms: {"expected":"an integer from 0 to 60000","pattern":"^-?\\d{1,16}$","min":0,"max":60000}
  group.streams.max.assignment.interval.ms: {}
  group.streams.max.heartbeat.interval.ms: {}
  group.streams.max.session.timeout.ms: {}
  group.streams.max.size: {}
  group.streams.max.standby.replicas: {}
  group.streams.max.warmup.replicas: {}
  group.streams.min.assignment.interval.ms: {}
  group.streams.min.heartbeat.interval.ms: {}
  group.streams.min.session.timeout.ms: {}
  group.streams.min.task.offset.interval.ms: {}
  group.streams.num.standby.replicas: {"expected":"an integer from 0 to 100","pattern":"^-?\\d{1,16}$","min":0,"max":100}
  group.streams.num.warmup.replicas: {}
  group.streams.rack.aware.assignment.tags: {}
  group.streams.session.timeout.ms: {"expected":"an integer of at least 100, or -1","pattern":"^-?\\d{1,16}$","min":100,"max":9007199254740991,"also":-1,"allowsUnlimited":true}
  group.streams.task.offset.interval.ms: {}
  group.streams.topology.description.plugin.class: {}
  host.name: {}
  http.anonymous.enable: {"expected":"true or false","pattern":"(?i)^(true|false)$"}
  http.changes.enable: {"expected":"true or false","pattern":"(?i)^(true|false)$"}
  http.host.names: {"expected":"a list of full host names without a scheme or port, or *","pattern":"^(\\*|[\\w.-]+)$","isString":true,"isList":true}
  http.listener: {"expected":"host:port","isString":true}
  http.plaintext.auth.enable: {"expected":"true or false","pattern":"(?i)^(true|false)$"}
  http.records.enable: {"expected":"true or false","pattern":"(?i)^(true|false)$"}
  http.remote.access.enable: {"expected":"true or false","pattern":"(?i)^(true|false)$"}
  iceberg.file.bytes: {"expected":"an integer from 1024 to 268435456","pattern":"^-?\\d{1,16}$","min":1024,"max":268435456}
  iceberg.file.delete.delay.ms: {"expected":"an integer from 1000 to 2147483647","pattern":"^-?\\d{1,16}$","min":1000,"max":2147483647}
  iceberg.warehouse.url: {"expected":"s3://BUCKET, s3://BUCKET/PREFIX or file:///DIRECTORY","pattern":"^(?:s3:\\/\\/\\w[\\w.-]*(?:\\/[^/@]+)*\\/?|file:\\/\\/\\/[^?#]*)$","isString":true}
  initial.broker.registration.timeout.ms: {}
  inter.broker.listener.name: {"isString":true}
  inter.broker.protocol.version: {}
  internal.metadata.delete.delay.millis: {}
  internal.metadata.log.segment.bytes: {}
  internal.metadata.max.batch.size.in.bytes: {}
  internal.metadata.max.fetch.size.in.bytes: {}
  kafka.metrics.polling.interval.secs: {}
  kafka.metrics.reporters: {}
  leader.imbalance.check.interval.ms: {"expected":"an integer of at least 50","pattern":"^-?\\d{1,16}$","min":50,"max":9007199254740991,"allowsUnlimited":true}
  leader.imbalance.check.interval.seconds: {"expected":"an integer of at least 1","pattern":"^-?\\d{1,16}$","min":1,"max":9007199254740991,"allowsUnlimited":true}
  leader.imbalance.delay.ms: {"expected":"an integer from 0 to 3600000","pattern":"^-?\\d{1,16}$","min":0,"max":3600000}
  leader.imbalance.per.broker.percentage: {"expected":"a number from 0 to 100","pattern":"^-?\\d+(\\.\\d+)?$","min":0,"max":100}
  leader.replication.throttled.rate: {"expected":"an integer of at least 1, or -1","pattern":"^-?\\d{1,16}$","min":1,"max":9007199254740991,"also":-1,"allowsUnlimited":true}
  leader.replication.throttled.replicas: {"expected":"a list of * or PARTITION:BROKER","pattern":"^(\\*|\\d{1,10}:\\d{1,10})$","isString":true,"isList":true}
  listener.security.protocol.map: {"isString":true,"isList":true}
  listeners: {"expected":"a list of NAME://host:port","isString":true,"isList":true,"isRequired":true}
  log.cleaner.backoff.ms: {"expected":"an integer of at least 10","pattern":"^-?\\d{1,16}$","min":10,"max":9007199254740991,"allowsUnlimited":true}
  log.cleaner.dedupe.buffer.size: {"expected":"an integer from 1048576 to 2147483648","pattern":"^-?\\d{1,16}$","min":1048576,"max":2147483648}
  log.cleaner.delete.retention.ms: {"expected":"an integer of at least 0","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"allowsUnlimited":true}
  log.cleaner.enable: {}
  log.cleaner.io.buffer.load.factor: {}
  log.cleaner.io.buffer.size: {}
  log.cleaner.io.max.bytes.per.second: {"expected":"an integer of at least 1024, or -1","pattern":"^-?\\d{1,16}$","min":1024,"max":9007199254740991,"also":-1,"allowsUnlimited":true}
  log.cleaner.max.compaction.lag.ms: {"expected":"an integer of at least 1, or -1","pattern":"^-?\\d{1,16}$","min":1,"max":9007199254740991,"also":-1,"allowsUnlimited":true}
  log.cleaner.min.cleanable.ratio: {"expected":"a number from 0 to 1","pattern":"^-?\\d+(\\.\\d+)?$","min":0,"max":1}
  log.cleaner.min.compaction.lag.ms: {"expected":"an integer of at least 0","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"allowsUnlimited":true}
  log.cleaner.threads: {}
  log.cleanup.policy: {"expected":"one of delete, compact, compact,delete, delete,compact","pattern":"(?i)^(delete|compact|compact\\s*,\\s*delete|delete\\s*,\\s*compact|)$"}
  log.dir.ballast.bytes: {"expected":"an integer from 0 to 1073741824","pattern":"^-?\\d{1,16}$","min":0,"max":1073741824}
  log.dir.failure.timeout.ms: {}
  log.dir.reserve.bytes: {"expected":"an integer of at least 0, or -1","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"also":-1,"allowsUnlimited":true}
  log.dir: {}
  log.direct.io.enable: {"expected":"true or false","pattern":"(?i)^(true|false)$"}
  log.dirs: {"isString":true,"isList":true,"isRequired":true}
  log.erasure.delay.ms: {"expected":"an integer of at least 1000","pattern":"^-?\\d{1,16}$","min":1000,"max":9007199254740991,"allowsUnlimited":true}
  log.flush.interval.messages: {}
  log.flush.interval.ms: {"expected":"an integer of at least 10","pattern":"^-?\\d{1,16}$","min":10,"max":9007199254740991,"allowsUnlimited":true}
  log.flush.offset.checkpoint.interval.ms: {}
  log.flush.scheduler.interval.ms: {}
  log.flush.start.offset.checkpoint.interval.ms: {}
  log.flush: {"expected":"one of ack, interval","pattern":"(?i)^(ack|interval)$"}
  log.index.interval.bytes: {}
  log.index.size.max.bytes: {}
  log.initial.task.delay.ms: {}
  log.journal.bypass.bytes: {"expected":"an integer from 4096 to 65536","pattern":"^-?\\d{1,16}$","min":4096,"max":65536}
  log.level: {"expected":"one of debug, info, warn, error","pattern":"(?i)^(debug|info|warn|error)$"}
  log.local.retention.bytes: {"expected":"an integer of at least -1, or -2","pattern":"^-?\\d{1,16}$","min":-1,"max":9007199254740991,"also":-2,"allowsUnlimited":true}
  log.local.retention.ms: {"expected":"an integer of at least -1, or -2","pattern":"^-?\\d{1,16}$","min":-1,"max":9007199254740991,"also":-2,"allowsUnlimited":true}
  log.message.downconversion.enable: {}
  log.message.format.version: {}
  log.message.timestamp.after.max.ms: {"expected":"an integer of at least 0","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"allowsUnlimited":true}
  log.message.timestamp.before.max.ms: {"expected":"an integer of at least 0, or -1","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"also":-1,"allowsUnlimited":true}
  log.message.timestamp.difference.max.ms: {}
  log.message.timestamp.type: {"expected":"one of CreateTime, LogAppendTime","pattern":"(?i)^(CreateTime|LogAppendTime)$"}
  log.preallocate: {}
  log.remote.copy.lag.bytes: {}
  log.remote.copy.lag.ms: {}
  log.retention.bytes: {"expected":"an integer of at least -1","pattern":"^-?\\d{1,16}$","min":-1,"max":9007199254740991,"allowsUnlimited":true}
  log.retention.check.interval.ms: {"expected":"an integer of at least 1","pattern":"^-?\\d{1,16}$","min":1,"max":9007199254740991,"allowsUnlimited":true}
  log.retention.hours: {"expected":"an integer of at least -1","pattern":"^-?\\d{1,16}$","min":-1,"max":9007199254740991,"allowsUnlimited":true}
  log.retention.minutes: {"expected":"an integer of at least -1","pattern":"^-?\\d{1,16}$","min":-1,"max":9007199254740991,"allowsUnlimited":true}
  log.retention.ms: {"expected":"an integer of at least -1","pattern":"^-?\\d{1,16}$","min":-1,"max":9007199254740991,"allowsUnlimited":true}
  log.roll.hours: {"expected":"an integer of at least 1","pattern":"^-?\\d{1,16}$","min":1,"max":9007199254740991,"allowsUnlimited":true}
  log.roll.jitter.hours: {}
  log.roll.jitter.ms: {}
  log.roll.ms: {"expected":"an integer of at least 1","pattern":"^-?\\d{1,16}$","min":1,"max":9007199254740991,"allowsUnlimited":true}
  log.scrub.interval.ms: {"expected":"an integer of at least 0, or -1","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"also":-1,"allowsUnlimited":true}
  log.segment.bytes: {"expected":"an integer from 16384 to 2147483648","pattern":"^-?\\d{1,16}$","min":16384,"max":2147483648}
  log.segment.delete.delay.ms: {"expected":"an integer of at least 0","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"allowsUnlimited":true}
  log.tail.cache.bytes: {"expected":"an integer of at least 0","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"allowsUnlimited":true}
  max.connection.creation.rate: {"expected":"an integer from 0 to 2147483647","pattern":"^-?\\d{1,16}$","min":0,"max":2147483647}
  max.connections.per.ip.overrides: {"expected":"a list of HOST:COUNT, such as 10.0.0.5:100","pattern":"^(?:[\\w.:-]+|\\[[\\w.:]+\\])\\s*:\\s*\\d{1,10}$","isString":true,"isList":true}
  max.connections.per.ip: {"expected":"an integer from 0 to 2147483647","pattern":"^-?\\d{1,16}$","min":0,"max":2147483647}
  max.connections: {"expected":"an integer from 0 to 2147483647","pattern":"^-?\\d{1,16}$","min":0,"max":2147483647}
  max.decompressed.message.bytes: {}
  max.incremental.fetch.session.cache.slots: {}
  max.request.partition.size.limit: {}
  message.max.bytes: {"expected":"an integer from 1024 to 67108864","pattern":"^-?\\d{1,16}$","min":1024,"max":67108864}
  metadata.log.dir: {"isString":true}
  metadata.log.max.record.bytes.between.snapshots: {"expected":"an integer of at least 1","pattern":"^-?\\d{1,16}$","min":1,"max":9007199254740991,"allowsUnlimited":true}
  metadata.log.max.snapshot.interval.ms: {"expected":"an integer of at least 0","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"allowsUnlimited":true}
  metadata.log.segment.bytes: {}
  metadata.log.segment.min.bytes: {}
  metadata.log.segment.ms: {}
  metadata.max.idle.interval.ms: {}
  metadata.max.retention.bytes: {"expected":"an integer of at least 0, or -1","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"also":-1,"allowsUnlimited":true}
  metadata.max.retention.ms: {"expected":"an integer of at least 0, or -1","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"also":-1,"allowsUnlimited":true}
  metric.reporters: {}
  metrics.num.samples: {}
  metrics.recording.level: {}
  metrics.sample.window.ms: {}
  min.insync.replicas: {"expected":"an integer from 1 to 1000, or -1","pattern":"^-?\\d{1,16}$","min":1,"max":1000,"also":-1,"allowsUnlimited":true}
  mirror.secrets.allowed.paths: {"expected":"a list of absolute paths","pattern":"^\\/","isString":true,"isList":true}
  mirror.secrets.allowlist.pattern: {"expected":"a regular expression","isRegex":true,"isString":true}
  node.id: {"expected":"an integer from 0 to 2147483647","pattern":"^-?\\d{1,16}$","min":0,"max":2147483647}
  num.io.threads: {}
  num.network.threads: {}
  num.partitions: {"expected":"an integer from 1 to 100000","pattern":"^-?\\d{1,16}$","min":1,"max":100000}
  num.recovery.threads.per.data.dir: {}
  num.replica.alter.log.dirs.threads: {}
  num.replica.fetchers: {}
  offset.metadata.max.bytes: {"expected":"an integer of at least 0","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"allowsUnlimited":true}
  offsets.commit.required.acks: {}
  offsets.commit.timeout.ms: {}
  offsets.load.buffer.size: {}
  offsets.retention.check.interval.ms: {"expected":"an integer of at least 1","pattern":"^-?\\d{1,16}$","min":1,"max":9007199254740991,"allowsUnlimited":true}
  offsets.retention.minutes: {"expected":"an integer of at least 1, or -1","pattern":"^-?\\d{1,16}$","min":1,"max":9007199254740991,"also":-1,"allowsUnlimited":true}
  offsets.topic.compression.codec: {}
  offsets.topic.num.partitions: {"expected":"an integer from 1 to 10000","pattern":"^-?\\d{1,16}$","min":1,"max":10000}
  offsets.topic.replication.factor: {"expected":"an integer from 1 to 100","pattern":"^-?\\d{1,16}$","min":1,"max":100}
  offsets.topic.segment.bytes: {}
  port: {}
  principal.builder.class: {}
  process.roles: {"expected":"a list of broker and controller","pattern":"^(broker|controller)$","isString":true,"isList":true,"isRequired":true}
  producer.id.expiration.check.interval.ms: {}
  producer.id.expiration.ms: {"expected":"an integer of at least 1000","pattern":"^-?\\d{1,16}$","min":1000,"max":9007199254740991,"allowsUnlimited":true}
  producer.purgatory.purge.interval.requests: {}
  producer.state.max.bytes: {"expected":"an integer of at least 1048576","pattern":"^-?\\d{1,16}$","min":1048576,"max":9007199254740991,"allowsUnlimited":true}
  queued.max.bytes: {"expected":"an integer of at least 1048576","pattern":"^-?\\d{1,16}$","min":1048576,"max":9007199254740991,"allowsUnlimited":true}
  queued.max.request.bytes: {}
  queued.max.requests: {}
  quota.window.num: {}
  quota.window.size.seconds: {}
  remote.fetch.max.wait.ms: {}
  remote.list.offsets.request.timeout.ms: {}
  remote.log.cache.bytes: {"expected":"an integer of at least 1024","pattern":"^-?\\d{1,16}$","min":1024,"max":9007199254740991,"allowsUnlimited":true}
  remote.log.keep.after.delete.ms: {"expected":"an integer of at least 0","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"allowsUnlimited":true}
  remote.log.manager.copy.max.bytes.per.second: {"expected":"an integer of at least 1, or -1","pattern":"^-?\\d{1,16}$","min":1,"max":9007199254740991,"also":-1,"allowsUnlimited":true}
  remote.log.manager.fetch.max.bytes.per.second: {"expected":"an integer of at least 1, or -1","pattern":"^-?\\d{1,16}$","min":1,"max":9007199254740991,"also":-1,"allowsUnlimited":true}
  remote.log.manager.task.interval.ms: {"expected":"an integer from 1 to 2147483647","pattern":"^-?\\d{1,16}$","min":1,"max":2147483647}
  remote.log.object.bytes: {"expected":"an integer from 1024 to 1073741824","pattern":"^-?\\d{1,16}$","min":1024,"max":1073741824}
  remote.log.request.timeout.ms: {"expected":"an integer from 1 to 2147483647","pattern":"^-?\\d{1,16}$","min":1,"max":2147483647}
  remote.log.storage.endpoint: {"expected":"https://HOST:PORT or http://HOST:PORT","pattern":"^https?:\\/\\/(?:\\[[\\w:.]+\\]|[^\\s/:@?#[\\]]+)(?::\\d{0,5})?(?:[/?#][^@]*)?$","isString":true}
  remote.log.storage.region: {"isString":true}
  remote.log.storage.required: {"expected":"true or false","pattern":"(?i)^(true|false)$"}
  remote.log.storage.url: {"expected":"s3://BUCKET, s3://BUCKET/PREFIX or file:///DIRECTORY","pattern":"^(?:s3:\\/\\/\\w[\\w.-]*(?:\\/[^/@]+)*\\/?|file:\\/\\/\\/[^?#]*)$","isString":true}
  remote.log.upload.interval.ms: {"expected":"an integer of at least 1","pattern":"^-?\\d{1,16}$","min":1,"max":9007199254740991,"allowsUnlimited":true}
  replica.alter.log.dirs.io.max.bytes.per.second: {"expected":"an integer of at least 1024, or -1","pattern":"^-?\\d{1,16}$","min":1024,"max":9007199254740991,"also":-1,"allowsUnlimited":true}
  replica.fetch.backoff.ms: {}
  replica.fetch.max.bytes: {}
  replica.fetch.min.bytes: {}
  replica.fetch.response.max.bytes: {"expected":"an integer of at least 1024","pattern":"^-?\\d{1,16}$","min":1024,"max":9007199254740991,"allowsUnlimited":true}
  replica.fetch.wait.max.ms: {"expected":"an integer of at least 5","pattern":"^-?\\d{1,16}$","min":5,"max":9007199254740991,"allowsUnlimited":true}
  replica.high.watermark.checkpoint.interval.ms: {}
  replica.lag.time.max.ms: {"expected":"an integer of at least 100","pattern":"^-?\\d{1,16}$","min":100,"max":9007199254740991,"allowsUnlimited":true}
  replica.selector.class: {"isString":true}
  replica.socket.receive.buffer.bytes: {}
  replica.socket.timeout.ms: {}
  replication.quota.window.num: {}
  replication.quota.window.size.seconds: {}
  request.timeout.ms: {}
  reserved.broker.max.id: {}
  sasl.client.callback.handler.class: {}
  sasl.enabled.mechanisms: {"expected":"a list of SCRAM-SHA-256, SCRAM-SHA-512, PLAIN, OAUTHBEARER","pattern":"^(SCRAM-SHA-256|SCRAM-SHA-512|PLAIN|OAUTHBEARER)$","isString":true,"isList":true,"isRequired":true}
  sasl.jaas.config: {"expected":"a JAAS configuration that ends with username=\"admin\" password=\"…\";","isString":true}
  sasl.mechanism.controller.protocol: {}
  sasl.mechanism.inter.broker.protocol: {}
  sasl.mechanism: {}
  sasl.oauthbearer.allow.unverified.audience: {}
  sasl.oauthbearer.allow.unverified.issuer: {}
  sasl.oauthbearer.clock.skew.seconds: {"expected":"an integer of at least 0","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"allowsUnlimited":true}
  sasl.oauthbearer.expected.audience: {"isString":true,"isList":true}
  sasl.oauthbearer.expected.issuer: {"isString":true}
  sasl.oauthbearer.header.urlencode: {}
  sasl.oauthbearer.jwks.endpoint.refresh.ms: {"expected":"an integer of at least 0","pattern":"^-?\\d{1,16}$","min":0,"max":9007199254740991,"allowsUnlimited":true}
  sasl.oauthbearer.jwks.endpoint.url: {"expected":"an https, http or file URL","pattern":"^(?:https?|file):\\/\\/.","isString":true}
  sasl.oauthbearer.jwt.retriever.class: {}
  sasl.oauthbearer.jwt.validator.class: {}
  sasl.oauthbearer.scope.claim.name: {}
  sasl.oauthbearer.scope: {}
  sasl.oauthbearer.sub.claim.name: {"isString":true}
  sasl.oauthbearer.token.endpoint.url: {}
  sasl.server.callback.handler.class: {}
  sasl.server.max.receive.size: {}
  scheduled.delay.max.ms: {"expected":"an integer from 0 to 3162240000000","pattern":"^-?\\d{1,16}$","min":0,"max":3162240000000}
  scheduled.pending.max.records: {"expected":"an integer from 1 to 2000000000","pattern":"^-?\\d{1,16}$","min":1,"max":2000000000}
  scheduled.topic.num.partitions: {"expected":"an integer from 1 to 64","pattern":"^-?\\d{1,16}$","min":1,"max":64}
  scheduled.topic.replication.factor: {"expected":"an integer from 1 to 32767","pattern":"^-?\\d{1,16}$","min":1,"max":32767}
  security.exceptions: {"expected":"a list of anonymous-clients, anonymous-nodes, no-acls, public-metrics, plaintext-credentials, shared-directories, or none","pattern":"^(anonymous-clients|anonymous-nodes|no-acls|public-metrics|plaintext-credentials|shared-directories|none)$","isString":true,"isList":true}
  security.inter.broker.protocol: {}
  security.providers: {}
  server.max.startup.time.ms: {}
  share.coordinator.append.linger.ms: {}
  share.coordinator.cached.buffer.max.bytes: {}
  share.coordinator.cold.partition.snapshot.interval.ms: {}
  share.coordinator.job.status.max.bytes: {"expected":"an integer from 65536 to 1073741824","pattern":"^-?\\d{1,16}$","min":65536,"max":1073741824}
  share.coordinator.load.buffer.size: {}
  share.coordinator.snapshot.update.records.per.snapshot: {}
  share.coordinator.state.topic.compression.codec: {}
  share.coordinator.state.topic.min.isr: {}
  share.coordinator.state.topic.num.partitions: {"expected":"an integer from 1 to 10000","pattern":"^-?\\d{1,16}$","min":1,"max":10000}
  share.coordinator.state.topic.prune.interval.ms: {}
  share.coordinator.state.topic.replication.factor: {"expected":"an integer from 1 to 100","pattern":"^-?\\d{1,16}$","min":1,"max":100}
  share.coordinator.state.topic.segment.bytes: {}
  share.coordinator.threads: {}
  share.coordinator.write.timeout.ms: {}
  share.fetch.purgatory.purge.interval.requests: {}
  shutdown.close.timeout.ms: {"expected":"an integer from 1000 to 3600000","pattern":"^-?\\d{1,16}$","min":1000,"max":3600000}
  sluice.record.validation: {"expected":"one of uncompressed, full","pattern":"(?i)^(uncompressed|full)$"}
  sluice.scheduled.receipt.ms: {"expected":"an integer from -1 to 31622400000","pattern":"^-?\\d{1,16}$","min":-1,"max":31622400000,"allowsUnlimited":true}
  sluice.schema.key.validation: {"expected":"true or false","pattern":"(?i)^(true|false)$"}
  sluice.schema.validation: {"expected":"true or false","pattern":"(?i)^(true|false)$"}
  socket.connection.setup.timeout.max.ms: {}
  socket.connection.setup.timeout.ms: {}
  socket.listen.backlog.size: {}
  socket.memory.max.bytes: {"expected":"an integer of at least 130023424","pattern":"^-?\\d{1,16}$","min":130023424,"max":9007199254740991,"allowsUnlimited":true}
  socket.receive.buffer.bytes: {}
  socket.request.max.bytes: {}
  socket.send.buffer.bytes: {}
  ssl.allow.dn.changes: {}
  ssl.allow.san.changes: {}
  ssl.cipher.suites: {"isString":true,"isList":true}
  ssl.client.auth: {"expected":"one of none, requested, required","pattern":"(?i)^(none|requested|required)$"}
  ssl.enabled.protocols: {"expected":"a list of TLS versions such as TLSv1.2 and TLSv1.3","pattern":"^(TLSv1(\\.[123])?|SSLv3|SSLv2Hello)$","isString":true,"isList":true}
  ssl.endpoint.identification.algorithm: {"expected":"one of https","pattern":"(?i)^(https|)$"}
  ssl.engine.factory.class: {}
  ssl.key.location: {"isString":true}
  ssl.key.password: {"isString":true}
  ssl.keymanager.algorithm: {}
  ssl.keystore.certificate.chain: {"isString":true}
  ssl.keystore.key: {"isString":true}
  ssl.keystore.location: {"isString":true}
  ssl.keystore.password: {"isString":true}
  ssl.keystore.type: {}
  ssl.principal.mapping.rules: {"expected":"a comma-separated list of DEFAULT and RULE:PATTERN/REPLACEMENT/ with an optional L or U suffix, where PATTERN is a JavaScript regular expression","pattern":"^[\\s,]*(?:DEFAULT|RULE:|$)","isString":true}
  ssl.protocol: {}
  ssl.provider: {}
  ssl.secure.random.implementation: {}
  ssl.trustmanager.algorithm: {}
  ssl.truststore.certificates: {"isString":true}
  ssl.truststore.location: {"isString":true}
  ssl.truststore.password: {"isString":true}
  ssl.truststore.type: {}
  super.users: {"expected":"User:NAME entries separated by semicolons","pattern":"^(?:User:[^;]*)?(?:;\\s*(?:User:[^;]*)?)*$","isString":true}
  telemetry.max.bytes: {}
  transaction.abort.timed.out.transaction.cleanup.interval.ms: {}
  transaction.max.timeout.ms: {"expected":"an integer from 1 to 2147483647","pattern":"^-?\\d{1,16}$","min":1,"max":2147483647}
  transaction.partition.verification.enable: {}
  transaction.remove.expired.transaction.cleanup.interval.ms: {}
  transaction.state.log.load.buffer.size: {}
  transaction.state.log.min.isr: {}
  transaction.state.log.num.partitions: {"expected":"an integer from 1 to 10000","pattern":"^-?\\d{1,16}$","min":1,"max":10000}
  transaction.state.log.replication.factor: {"expected":"an integer from 1 to 100","pattern":"^-?\\d{1,16}$","min":1,"max":100}
  transaction.state.log.segment.bytes: {}
  transaction.two.phase.commit.enable: {}
  transactional.id.expiration.ms: {"expected":"an integer from 1 to 2147483647","pattern":"^-?\\d{1,16}$","min":1,"max":2147483647}
  unclean.leader.election.enable: {"expected":"true or false","pattern":"(?i)^(true|false)$"}
  unclean.leader.election.interval.ms: {}
  unstable.api.versions.enable: {}
  unstable.feature.versions.enable: {}
  zookeeper.clientCnxnSocket: {}
  zookeeper.connect: {}
  zookeeper.connection.timeout.ms: {}
  zookeeper.max.in.flight.requests: {}
  zookeeper.metadata.migration.enable: {}
  zookeeper.session.timeout.ms: {}
  zookeeper.set.acl: {}
  zookeeper.sync.time.ms: {}
