/** The catalog of the events that nodes log about themselves, their security and the metadata quorum. */
import { debug, error, info, type LogEvents, warn } from './entry.ts'

export const nodeEvents: LogEvents = {
  'node-failed': error(
    'stops',
    'The node hit an unrecoverable fault and is exiting.',
    'Fix what `cause` names, and restart the node. If it is a failed assertion, report a bug with this line.',
  ),
  'clock-skewed': warn(
    'waits',
    'The host’s clock is `aheadMs` ahead of the cluster time, or behind if that is negative. The node uses the cluster time.',
    '[Synchronize the clock](../operate/clocks.md#a-clock-is-wrong).',
  ),
  'clock-unconfirmed': warn(
    'waits',
    'The hosts’ clocks disagree, and no majority shows which is right.',
    '[Synchronize the clocks, or start another node](../operate/clocks.md#the-time-is-unconfirmed).',
  ),
  'clock-agreed': info('The host’s clock agrees with the cluster time again.'),
  'uncaught-exception': error(
    'stops',
    'An uncaught exception is ending the process. This is a bug.',
    'Restart the node, and report the bug with this line.',
  ),
  'background-work-failed': error(
    'stops',
    'A background task failed unexpectedly, so its node or client component stops.',
    'Read `name` and `cause`, and restart the process. Report a bug unless the cause is an I/O fault.',
  ),
  'shutdown-failed': error(
    'stops',
    'The node failed while it was shutting down, and exits.',
    'Read `cause`. The next start recovers as after a crash.',
  ),
  'shutdown-incomplete': error(
    'stops',
    'The node exits without finishing the steps and closing the directories in `unfinished`. `hung` lists the file operations that did not return.',
    '[Check the disk](../operate/high-availability.md#shutdown), or raise `shutdown.close.timeout.ms` if nothing hung. The next start recovers those directories as after a crash.',
  ),
  'disk-hung': error(
    'waits',
    'The `operation` on `file` has not returned for `durationMs`. Work on `directory` waits for it.',
    '[Check the disk and the kernel log](../operate/high-availability.md#hung-disks).',
  ),
  'disk-responds': info('No file operation in `directory` hangs any more.'),
  'controller-resigned': warn(
    'waits',
    'The active controller resigned because its metadata disk hangs, or because brokers that reach other voters cannot reach it. Another one takes over.',
    '[Check the disk](../operate/high-availability.md#hung-disks) or the network links that `reason` names.',
  ),
  'broker-process-exited': error(
    'waits',
    'An additional broker process exited and will be restarted.',
    "If it repeats, read `reason` and that broker's earlier events, and check the host's memory.",
  ),
  'configuration-warning': warn(
    'input',
    "A setting in the node's configuration is ignored or questionable.",
    'Correct or remove the setting that `remark` names.',
  ),
  'configs-ignored': warn(
    'kafka',
    'A client set a broker, topic or group config that is accepted but has no effect.',
    'Do not rely on the configs in `keys`. See [Kafka compatibility](kafka-compatibility.md#settings).',
  ),
  'meta-properties-not-written': warn(
    'advice',
    "A controller could not write `meta.properties`, which only Kafka's tools read.",
    'Make the metadata directory writable if you use `kafka-metadata-quorum.sh`.',
  ),
  'request-failed': error(
    'stops',
    'A request failed with an unexpected exception.',
    'Report a bug with `cause`.',
  ),
  'http-request-failed': error(
    'stops',
    'An HTTP request failed with an unexpected exception.',
    'Report a bug with `path` and `cause`.',
  ),
  'http-routes-not-loaded': error(
    'stops',
    'The console and the JSON API could not be loaded.',
    "Check that the package's files are complete and readable, and restart the node.",
  ),
  'authentication-failed': warn(
    'stops',
    'A client failed SASL authentication. Each address is logged at most once a minute.',
    'Correct the credentials of the client at `peer`. `sluice top --sort errors` lists all such clients.',
  ),
  'connection-rejected': warn(
    'stops',
    'A connection was rejected, for example at the connection limit. Repeats from one address are counted instead of logged.',
    'Read `why`. Run `sluice doctor connect` on the host in `peer`, or see the [connection limits](limits.md#connections).',
  ),
  'node-request-retrying': warn(
    'waits',
    "Another node keeps rejecting this node's requests.",
    'Read `code` and `reason`. See [Troubleshooting](../operate/troubleshooting.md#a-node-does-not-start-or-join).',
  ),
  'connection-ended': warn(
    'waits',
    'A connection to another node ended. It is a warning only if a TLS certificate was not trusted.',
    "Read `message`, and check both nodes' [certificates](../operate/tls.md).",
  ),
  'grpc-version-untested': warn(
    'advice',
    'The installed `@grpc/grpc-js` is not the tested version, so the faster message path is off. The SDK logs this too.',
    'Install the version in `tested`.',
  ),
  'nodejs-version-untested': warn(
    'advice',
    'The node does not run on the tested major version of Node.js, so its faster socket paths and its tuning of V8 are off. It uses more CPU time and memory.',
    'Run the node on the version in `tested`.',
  ),
  'fast-paths-selected': info(
    'Which optional fast paths are on: `sockets`, `grpc`, `v8Flags`, `cachedReads` and `directIo`. `cachedReads` is on if a log directory supports it. `directIo` also needs the support of the file system, which is tested for each file.',
  ),
  'memory-sized': info(
    'The memory limits that the node found, and the buffer sizes that it chose.',
  ),
  'signal-received': info('The node received a signal to stop.'),
  'node-stopping': info(
    'The node is shutting down. `leadershipMoved` says whether other brokers took over its partitions first.',
  ),
  'topic-not-auto-created': info(
    'A client requested a missing topic while `auto.create.topics.enable` is off. Logged once per topic in ten minutes.',
  ),
  'status-poll-failed': debug("The console's poll of the cluster status failed."),
}

export const securityEvents: LogEvents = {
  certificate: warn(
    'advice',
    "A TLS certificate's subject and validity. It is a warning only if the certificate expires soon or is not yet valid.",
    "[Renew it](../operate/alerts.md#a-certificate-is-expiring), or check the host's clock.",
  ),
  'certificates-unusable': error(
    'waits',
    'A changed keystore or truststore is unusable, or would fail a handshake. The previous one is still in use.',
    'Fix the file that `reason` names before the node restarts.',
  ),
  'node-handshake-failed': error(
    'waits',
    "A new connection to another node fails on that node's certificate, or on this node's certificate or password.",
    '[Fix the cause](../operate/alerts.md#a-handshake-would-fail) that `reason` gives before any node restarts.',
  ),
  'token-keys-missing': error(
    'stops',
    "The OAuth issuer's keys could not be fetched.",
    'Check that the node can reach `url` and trusts its CA.',
  ),
  'jaas-option-ignored': warn(
    'input',
    'An option in `sasl.jaas.config` is unsupported or unusable.',
    'Correct or remove the option that `reason` names.',
  ),
  'super-user-invalid': warn(
    'input',
    'An entry of `super.users` can never match a principal.',
    'Correct it as `reason` says.',
  ),
  'audit-records-lost': warn(
    'waits',
    'The audit topic did not acknowledge the record in `line` within 5 s, so it is kept in this log. It may also reach the topic.',
    'Run `sluice doctor`, and read `cause` if the write failed. See [Audit log](../operate/authorization.md#audit-log).',
  ),
  audit: info('An audit record, in `line`.'),
}

export const quorumEvents: LogEvents = {
  'quorum-without-leader': warn(
    'waits',
    'The node knows of no active controller.',
    'Start the controllers in `silent`. See [No controller is active](../operate/troubleshooting.md#no-controller-is-active).',
  ),
  'quorum-not-a-voter': warn(
    'advice',
    'This controller started as an observer, because it is new or has a new disk.',
    'Run `sluice quorum add-voter ID`. After a disk replacement, [remove the old voter first](../operate/disk-failures.md#4-make-the-controller-a-voter-again).',
  ),
  'topic-deletion-unconfirmed': warn(
    'stops',
    'A broker neither confirmed the deletion of `topics` nor was fenced in time, so the request failed with `REQUEST_TIMED_OUT`. The deletion continues.',
    'Check the network between the brokers. Wait until `sluice doctor` reports no problem before you reuse the names.',
  ),
  'quorum-election-delayed': warn(
    'waits',
    'A bare majority of the voters is running, and waits for one more. `reason` is `restarted` if any of them may have an older copy of its disk, and `stale` if one does.',
    'Start the other controllers. See [Restore a disk from a copy](../operate/disk-failures.md#when-an-election-waits).',
  ),
  'metadata-log-incomplete': warn(
    'hardware',
    "This voter's metadata log is shorter than what it acknowledged. It catches up from the leader.",
    'Keep the other controllers running until `sluice quorum status` shows no lag. Check that the disk honors fsync.',
  ),
  'metadata-state-lost': error(
    'hardware',
    'The node has no intact metadata snapshot, and the start of its metadata log is deleted. It does not vote until it has fetched the state from the leader.',
    'Keep the other controllers running, and check the disk. If most controllers are affected, [recover the quorum](../operate/recover-lost-quorum.md).',
  ),
  'quorum-stopped': error(
    'stops',
    'A write to the metadata log failed, so this node left the quorum.',
    'If the disk is full, free some space, and the node resumes. Otherwise [replace the disk](../operate/disk-failures.md#replace-a-failed-disk).',
  ),
  'quorum-fetch-corrupt': warn(
    'waits',
    'Metadata records from the leader were invalid, and were not stored.',
    "If it repeats, run `sluice log verify` on the leader's metadata directory, and check the network.",
  ),
  'snapshot-corrupt': error(
    'hardware',
    "A metadata snapshot is corrupt. The node uses an older one, or the leader's state.",
    'Check the disk. See [The metadata log](../operate/storage.md#the-metadata-log).',
  ),
  'snapshot-failed': warn(
    'waits',
    'A metadata snapshot could not be written.',
    'Check the free space and the health of the metadata disk.',
  ),
  'snapshot-install-failed': warn(
    'waits',
    'A snapshot from the leader could not be stored or decoded.',
    "If it repeats, check the metadata disk that `cause` points to: this node's or the leader's.",
  ),
  'broker-not-registered': warn(
    'waits',
    'The broker has not joined the cluster yet, and keeps trying.',
    'Read `reason`. Check that a controller is active and reachable.',
  ),
  'broker-registration-rejected': warn(
    'stops',
    'The controller rejected this broker, which stops.',
    'Fix what `message` names, such as a duplicate `node.id` or a wrong cluster ID, and restart.',
  ),
  'broker-unreachable': warn(
    'waits',
    'This broker cannot connect to one that has just started.',
    'If it continues, check DNS and the advertised address of `brokerId`. See [Address changes](../operate/upgrades.md#address-changes).',
  ),
  'broker-fenced': warn(
    'waits',
    'The controller fenced a broker that crashed or stopped sending heartbeats.',
    "Check that broker's process and host. `sluice why broker ID` shows the effect.",
  ),
  'unclean-election': warn(
    'hardware',
    'A replica that may lack acknowledged records became leader.',
    'Run `sluice why topic NAME`, and produce the lost records again if you can. See [Unclean elections](../operate/disk-failures.md#unclean-elections).',
  ),
  'quorum-leadership': info("The quorum's leader or epoch changed."),
  'quorum-restarted': info('The node rejoined the quorum after `quorum-stopped`.'),
  'snapshot-taken': info('The node wrote a metadata snapshot.'),
  'snapshot-installed': info('The node replaced its metadata with a snapshot from the leader.'),
  'controller-active': info('This node became the active controller.'),
  'controller-inactive': info('This node is no longer the active controller.'),
  'broker-demoted': warn(
    'waits',
    'The controller demoted a broker. `reason` is the cause, and `detail` the measurement.',
    'Run `sluice doctor`, which says what to check for that cause.',
  ),
  'broker-reinstated': info("A broker's demotion has ended."),
  'broker-version-unsupported': warn(
    'waits',
    'The controller rejected a broker whose release does not support the cluster’s feature levels.',
    'Start that broker with the release that the controller runs.',
  ),
  'migration-waiting': info(
    'The cluster has the `metadata.version` of an old release. The node waits for `nodeIds`, which may still run that release.',
  ),
  'metadata-version-raised': info(
    'The quorum leader raised the `metadata.version` of an old release to the lowest one that it supports.',
  ),
  'broker-registered': info('This broker registered with the controller.'),
  'broker-changed': info('A broker was fenced or unfenced, or began a controlled shutdown.'),
  'leaders-changed': info('Partitions got new leaders.'),
  'preferred-leaders-elected': info('Leaderships moved back to their preferred replicas.'),
  'replicas-added': info(
    'The controller added replicas to topics that were created while the cluster was too small for their replication factor.',
  ),
  'reassignments-completed': info('Partition reassignments completed.'),
}
