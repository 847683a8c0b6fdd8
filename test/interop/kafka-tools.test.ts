/**
 * Runs Apache Kafka's command-line tools against a three-node cluster, one table row after another. Runs only in
 * `npm run interop`, which downloads the tools with Maven.
 */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { nodeDirOf } from '../../src/app/local-cluster/cluster-dir.ts'
import { configFileOf } from '../../src/app/local-cluster/node-process.ts'
import { Client } from '../../src/app/sdk/index.ts'
import { fetchKafka } from '../bench/kafka/fetch.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'
import { isInstalled } from './external-programs.ts'

const isEnabled = process.env['INTEROP'] === 'all' && isInstalled('mvn', '--version')

/** The main class of each `kafka-*.sh` script. */
const classes: Readonly<Record<string, string>> = {
  acls: 'AclCommand',
  'broker-api-versions': 'BrokerApiVersionsCommand',
  'client-metrics': 'ClientMetricsCommand',
  cluster: 'ClusterTool',
  configs: 'ConfigCommand',
  'console-consumer': 'consumer.ConsoleConsumer',
  'console-producer': 'ConsoleProducer',
  'consumer-groups': 'consumer.group.ConsumerGroupCommand',
  'consumer-perf-test': 'ConsumerPerformance',
  'delete-records': 'DeleteRecordsCommand',
  'e2e-latency': 'EndToEndLatency',
  features: 'FeatureCommand',
  'get-offsets': 'GetOffsetShell',
  groups: 'GroupsCommand',
  'leader-election': 'LeaderElectionCommand',
  'log-dirs': 'LogDirsCommand',
  'metadata-quorum': 'MetadataQuorumCommand',
  'producer-perf-test': 'ProducerPerformance',
  'reassign-partitions': 'reassign.ReassignPartitionsCommand',
  'streams-application-reset': 'StreamsResetter',
  'streams-groups': 'streams.StreamsGroupCommand',
  topics: 'TopicCommand',
  transactions: 'TransactionsCommand',
  'verifiable-producer': 'VerifiableProducer',
}

/** JSON files that rows refer to as `@name`. */
const files: Readonly<Record<string, unknown>> = {
  topics: { version: 1, topics: [{ topic: 'moved' }] },
  move: { version: 1, partitions: [{ topic: 'moved', partition: 0, replicas: [3, 2] }] },
  records: { version: 1, partitions: [{ topic: 'lines', partition: 0, offset: 1 }] },
}

const formatters = 'org.apache.kafka.tools.consumer'
const reset = 'consumer-groups --reset-offsets --group readers --topic lines'
const ofLines = '--entity-type topics --entity-name lines'

/**
 * Each row is a command, without `kafka-` and `--bootstrap-server`, and its expected output. The prefix `!` means that
 * the command must fail. The prefix `~` retries it until the output matches, because brokers apply a metadata change at
 * different times. After either, `C` selects `--bootstrap-controller`.
 */
const rows: readonly (readonly [command: string, prints: RegExp])[] = [
  ['topics --create --topic lines --partitions 1 --config segment.jitter.ms=5', /Created topic/],
  ['! topics --create --topic lines', /already exists/],
  ['topics --create --topic lines --if-not-exists', /^$/],
  ['topics --create --topic moved --replica-assignment 1:2', /Created topic/],
  ['topics --create --topic many --partitions 3 --replication-factor 3', /Created topic/],
  ['! topics --create --topic wide --replication-factor 9', /3 brokers are registered/],
  ['! topics --create --topic odd --config compression.type=rar', /compression.type/],
  ['~ topics --list', /^lines\nmany\nmoved$/m],
  ['topics --alter --topic many --partitions 4', /^$/],
  ['~ topics --describe --topic many', /PartitionCount: 4\s+ReplicationFactor: 3/],
  ['topics --describe --topics-with-overrides', /lines.*segment.jitter.ms=5/],
  ['topics --describe --under-replicated-partitions', /^$/],
  ['topics --describe --under-min-isr-partitions', /^$/],
  ['topics --describe --unavailable-partitions', /^$/],
  ['topics --describe --at-min-isr-partitions --topic many', /^$/],

  ['console-producer --topic lines --reader-property parse.key=true', /^$/],
  ['console-consumer --topic lines --from-beginning --max-messages 3 --group readers', /a\nb\nc/],
  ['console-consumer --topic lines --partition 0 --offset 2 --max-messages 1', /^c$/m],
  [
    'console-consumer --include li.* --from-beginning --max-messages 3 --group new --command-property group.protocol=consumer',
    /a\nb\nc/,
  ],
  // The formatter reads every record, including the group metadata of the member above, and prints the offset commits.
  [
    `console-consumer --topic __consumer_offsets --from-beginning --timeout-ms 5000 --formatter ${formatters}.OffsetsMessageFormatter`,
    /"group":"new"/,
  ],
  ['get-offsets --topic lines', /^lines:0:3$/m],
  ['get-offsets --topic lines --time earliest', /^lines:0:0$/m],
  ['get-offsets --topic lines --time max-timestamp', /^lines:0:[012]$/m],
  ['get-offsets --topic lines --time earliest-local', /^lines:0:0$/m],
  ['get-offsets --topic-partitions lines:0 --time 1', /^lines:0:0$/m],
  [
    'producer-perf-test --topic many --num-records 500 --record-size 9 --throughput -1',
    /^500 rec/m,
  ],
  [
    'producer-perf-test --topic many --num-records 9 --record-size 9 --throughput -1 --transactional-id perf',
    /^9 records/m,
  ],
  ['consumer-perf-test --topic many --num-records 500', /start.time/],
  ['verifiable-producer --topic many --max-messages 3', /startup_complete/],
  ['e2e-latency --topic ping --num-records 5 --producer-acks all --record-size 9', /Avg latency/],

  ['consumer-groups --list', /^readers$/m],
  ['consumer-groups --list --state --type', /new +Consumer +Empty/],
  ['consumer-groups --describe --group readers', /readers +lines +0 +3 +3 +0/],
  ['consumer-groups --describe --group readers --state', /Empty/],
  ['consumer-groups --describe --group new --members --verbose', /no active members/],
  ['consumer-groups --describe --all-groups', /new +lines/],
  ['consumer-groups --describe --group nobody', /nobody/],
  [`${reset} --to-earliest --dry-run`, /lines +0 +0/],
  [`${reset} --shift-by -1 --execute`, /lines +0 +2/],
  [`${reset} --to-datetime 2001-01-01T00:00:00.000 --execute`, /lines +0 +0/],
  [`${reset} --by-duration PT0S --execute`, /lines +0 +3/],
  [`${reset} --to-current --export --dry-run`, /^lines,0,3$/m],
  ['consumer-groups --delete-offsets --group readers --topic lines', /Successful/],
  ['groups --list', /new +Consumer/],
  ['consumer-groups --delete --group new', /was successful/],
  ['streams-groups --list', /^$/],
  ['! streams-groups --describe --group app --topology', /UnsupportedVersionException/],
  ['streams-application-reset --application-id app --input-topics lines', /Done/],
  ['delete-records --offset-json-file @records', /low_watermark: 1/],

  [`configs --alter ${ofLines} --add-config cleanup.policy=[compact,delete]`, /Completed/],
  [`~ configs --describe ${ofLines}`, /DEFAULT_CONFIG:log.cleanup.policy=delete/],
  [`configs --describe ${ofLines} --all`, /min.insync.replicas=2/],
  [`configs --alter ${ofLines} --delete-config cleanup.policy`, /Completed/],
  [`configs --alter ${ofLines} --add-config remote.copy.lag.ms=1000`, /Completed/],
  ['configs --describe --entity-type topics', /segment.jitter.ms=5/],
  ['configs --alter --broker 1 --add-config log.cleaner.threads=2', /Completed/],
  ['configs --alter --broker-defaults --add-config log.retention.ms=700000000', /Completed/],
  ['~ configs --describe --broker-defaults', /log.retention.ms=700000000/],
  ['configs --describe --broker 1 --all', /log.cleaner.threads=2/],
  ['configs --describe --entity-type brokers', /broker 3/],
  ['configs --describe --broker-logger 1', /broker-logger 1/],
  [
    'configs --alter --group later --add-config streams.num.standby.replicas=1,consumer.heartbeat.interval.ms=6000',
    /Completed/,
  ],
  ['! configs --alter --group later --add-config streams.heartbeat.interval.ms=40000', /half/],
  ['! configs --alter --group later --add-config streams.num.standby.replica=1', /did you mean/],
  ['~ configs --describe --group later', /DYNAMIC_GROUP_CONFIG:streams.num.standby.replicas=1/],
  ['~ configs --describe --entity-type groups', /group later are:\s+consumer.heartbeat.*=6000/],
  ['~ configs --describe --group later --all', /streams.session.timeout.ms=45000/],
  [
    'configs --alter --group later --delete-config streams.num.standby.replicas,consumer.heartbeat.interval.ms',
    /Completed/,
  ],
  ['~ configs --describe --group later', /doesn't exist/],
  ['configs --describe --entity-type client-metrics', /^$/],
  ['client-metrics --list', /^$/],
  ['configs --alter --user ann --add-config SCRAM-SHA-256=[password=tea]', /Completed/],
  ['configs --alter --user ann --client shop --add-config request_percentage=50', /Completed/],
  ['configs --alter --user-defaults --add-config producer_byte_rate=90000000', /Completed/],
  ['configs --alter --ip 127.0.0.2 --add-config connection_creation_rate=9', /Completed/],
  ['~ configs --describe --entity-type ips', /connection_creation_rate=9/],
  ['configs --describe --user ann --client shop', /request_percentage=50/],
  ['configs --describe --entity-type users', /SCRAM-SHA-256=iterations=4096/],
  ['configs --alter --user ann --delete-config SCRAM-SHA-256', /Completed/],

  ['acls --add --allow-principal User:ann --consumer --topic lines --group readers', /Adding/],
  [
    'acls --add --allow-principal User:ann --producer --topic li --resource-pattern-type prefixed --transactional-id t --idempotent',
    /Adding/,
  ],
  [
    'acls --add --deny-principal User:eve --deny-host 127.0.0.2 --operation All --cluster',
    /Adding/,
  ],
  ['! acls --add --deny-principal User:eve --deny-host 127.0.0.0/8 --cluster', /one IP address/],
  ['acls --list --topic lines --resource-pattern-type match', /name=li, patternType=PREFIXED/],
  ['acls --list --principal User:eve', /permissionType=DENY/],
  ['acls --remove --force --topic lines', /^$/],
  ['acls --list --topic lines', /^$/],

  [
    'reassign-partitions --generate --topics-to-move-json-file @topics --broker-list 2,3',
    /Proposed/,
  ],
  [
    'reassign-partitions --execute --reassignment-json-file @move --throttle 9000000',
    /Successfully/,
  ],
  ['~ reassign-partitions --list', /No partition reassignments/],
  ['~ reassign-partitions --verify --reassignment-json-file @move', /completed[^]*Clearing/],
  ['reassign-partitions --cancel --reassignment-json-file @move', /None of the specified/],
  ['leader-election --election-type preferred --all-topic-partitions', /^/],
  ['leader-election --election-type unclean --topic lines --partition 0', /already elected/],
  ['log-dirs --describe --topic-list moved --broker-list 3', /"partition":"moved-0"/],
  ['broker-api-versions', /Produce\(0\): 0 to 13/],
  ['cluster cluster-id', /Cluster ID: \S{22}/],
  ['cluster list-endpoints --include-fenced-brokers', /3 +127.0.0.1/],
  ['! cluster unregister --id 9', /9/],
  ['cluster api-versions', /Produce\(0\): 0 to 13/],
  ['cluster unregister-controller --id 9', /does not support the controller unregistration API/],
  ['C cluster cluster-id', /Cluster ID: \S{22}/],
  ['C cluster list-endpoints', /3 +127.0.0.1 +\d+ .*controller/],
  ['C metadata-quorum describe --status', /LeaderId: +\d/],
  ['C metadata-quorum describe --replication', /Follower/],
  ['C features describe', /metadata.version.*FinalizedVersionLevel: 4.3-IV0/],
  ['C features upgrade --feature transaction.version=2 --dry-run', /can be upgraded/],
  ['C configs --alter --broker-defaults --add-config max.connections=900', /Completed/],
  ['~ C configs --describe --broker-defaults', /max.connections=900/],
  ['C configs --describe --broker 3 --all', /node.id=3/],
  ['C configs --alter --broker-defaults --delete-config max.connections', /Completed/],
  ['C acls --add --allow-principal User:kim --operation Read --topic direct', /Adding ACLs/],
  ['C acls --list --topic direct', /User:kim/],
  ['C acls --remove --allow-principal User:kim --operation Read --topic direct --force', /^/],
  ['C reassign-partitions --list', /No partition reassignments/],
  ['metadata-quorum describe --status', /LeaderId: +\d/],
  ['metadata-quorum describe --replication --human-readable', /Follower/],
  ['features describe', /metadata.version.*FinalizedVersionLevel: 4.3-IV0/],
  ['features downgrade --feature transaction.version=1', /downgraded to 1/],
  ['features upgrade --feature transaction.version=2 --dry-run', /can be upgraded/],
  ['features upgrade --release-version 4.3', /transaction.version was upgraded to 2/],
  ['features upgrade --release-version 4.4', /share.version was upgraded to 2/],

  ['transactions list', /open\s+\d+\s+\d+\s+Ongoing/],
  ['transactions list --transactional-id-pattern per.*', /perf/],
  ['transactions describe --transactional-id open', /Ongoing.*held-0/],
  ['transactions describe-producers --topic held --partition 0', /\s0\s*$/m],
  ['transactions find-hanging --topic held', /StartOffset/],
  ['transactions abort --topic held --partition 0 --start-offset 0', /^$/],
  ['~ transactions describe --transactional-id open', /CompleteAbort/],
  ['transactions forceTerminateTransaction --transactionalId perf', /^$/],
  [
    `console-consumer --topic __transaction_state --from-beginning --max-messages 1 --formatter ${formatters}.TransactionLogMessageFormatter`,
    /"transactionalId"/,
  ],
  ['topics --delete --topic m.*', /^$/],
  ['~ topics --list --exclude-internal', /^held\nlines\nping$/],
]

let cluster: TemporaryCluster
let client: Client
let jvm: ChildProcessWithoutNullStreams
let results: AsyncIterator<string, undefined>

function configOf(nodeId: number): string {
  return readFileSync(configFileOf(nodeDirOf(cluster.dir, nodeId)), 'utf8')
}

/** Runs a tool, and returns its exit status and its output. */
async function run(command: string): Promise<{ readonly status: number; readonly text: string }> {
  const [name = '', ...words] = command
    .replace(/^C /, '')
    .replaceAll('@', `${cluster.dir}/`)
    .split(' ')
  const controller = /CONTROLLER:\/\/([^,\s]+)/.exec(configOf(2))?.[1] ?? ''
  const server = command.startsWith('C ')
    ? ['--bootstrap-controller', controller]
    : ['--bootstrap-server', cluster.bootstrap]
  // Only `cluster` expects `--bootstrap-server` after its subcommand.
  const args = name === 'cluster' ? [...words, ...server] : [...server, ...words]
  const main = `org.apache.kafka.tools.${classes[name]}`
  jvm.stdin.write(`${[btoa('1\ta\n2\tb\n3\tc\n'), main, ...args].join('\t')}\n`)
  const [status, printed = ''] = (await results.next()).value?.split(' ') ?? []
  return { status: Number(status), text: Buffer.from(printed, 'base64').toString().trim() }
}

/** Starts a transaction with the ID `open` on the topic `held`, and never ends it. */
async function openTransaction(): Promise<void> {
  await client.admin.createTopic('held', { partitions: 1 })
  const producer = client.producer({ transactionalId: 'open', transactionTimeoutMs: 800_000 })
  await new Promise<void>((resolve, reject) => {
    const never = new Promise<never>(() => undefined)
    producer
      .transaction(async (tx) => {
        await tx.send('held', { value: 'x' })
        resolve()
        return never
      })
      .catch(reject)
  })
}

describe.skipIf(!isEnabled)(
  'Kafka’s tools (only in `npm run interop`; skipped without Maven)',
  () => {
    beforeAll(async () => {
      const { classPath } = await fetchKafka()
      const set = [
        'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        ...['super.users=User:ANONYMOUS', 'group.initial.rebalance.delay.ms=0'],
        ...['offsets.topic.num.partitions=3', 'transaction.state.log.num.partitions=3'],
      ]
      cluster = await startTemporaryCluster({ set })
      for (const [name, json] of Object.entries(files))
        writeFileSync(join(cluster.dir, name), JSON.stringify(json))
      client = new Client({ bootstrap: cluster.bootstrap })
      await openTransaction()
      const program = new URL('KafkaTools.java', import.meta.url).pathname
      const quiet = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Dlog4j2.level=OFF']
      jvm = spawn('java', [...quiet, '-cp', classPath, program])
      jvm.stderr.resume()
      results = createInterface(jvm.stdout)[Symbol.asyncIterator]()
    }, 1_000_000)

    afterAll(async () => {
      jvm.kill('SIGKILL')
      await client.close({ timeoutMs: 0 }).catch(() => undefined) // its transaction never ends
      await cluster[Symbol.asyncDispose]()
    })

    test.each(rows)('%s', async (row, prints) => {
      const [, sign, command = ''] = /^([!~]?) ?(.*)$/.exec(row) ?? []
      const expected = {
        status: sign === '!' ? 1 : 0,
        text: expect.stringMatching(prints) as string,
      }
      if (sign === '~')
        await expect.poll(async () => run(command), { timeout: 15_000 }).toEqual(expected)
      else expect(await run(command)).toEqual(expected)
    })

    test.each(['', 'C '])(
      '%smetadata-quorum removes a controller and adds it again',
      async (prefix) => {
        const voters = async () => (await client.admin.describeQuorum()).voters
        const voterIds = async () =>
          (await voters()).map(({ nodeId }) => nodeId).toSorted((a, b) => a - b)
        const directoryId = (await voters()).find(({ nodeId }) => nodeId === 3)?.directoryId
        const config = configOf(3)
        writeFileSync(
          join(cluster.dir, 'node'),
          `${config}\ncontroller.listener.names=CONTROLLER\n`,
        )
        const add = `${prefix}metadata-quorum --command-config @node add-controller`
        const remove = `${prefix}metadata-quorum remove-controller -i 3 --controller-directory-id=${directoryId}`
        const textOf = async (command: string): Promise<string> => (await run(command)).text
        expect(await textOf(add)).toContain('DuplicateVoterException')
        expect(await textOf(remove)).toContain('Removed')
        expect(await voterIds()).toEqual([1, 2])
        expect(await textOf(remove)).toContain('VoterNotFoundException')
        await expect
          .poll(async () => textOf(add), { timeout: 30_000 })
          .toContain(`Added controller 3 with directory id ${directoryId}`)
        expect(await voterIds()).toEqual([1, 2, 3])
      },
      90_000,
    )
  },
)
