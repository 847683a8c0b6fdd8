/** Starts Kafka or Sluice with the same settings. Sluice mostly runs in this process, on in-memory disks and real sockets. */
import { TestCluster } from '../../../src/testkit/index.ts'
import { registerCleanup } from '../../bench/cleanup.ts'
import { KafkaCluster } from '../../bench/kafka/kafka-cluster.ts'
import { startTemporaryCluster } from '../../processes/temporary-cluster.ts'
import { Failovers } from './failovers.ts'
import { numberAt } from './message.ts'
import { type Cluster, type Family } from './sequence.ts'
import { Session, type Target } from './session.ts'

export type Product = 'Kafka' | 'Sluice'

export interface RunningCluster extends Cluster, AsyncDisposable {}

/** These align the defaults that the compatibility page lists, and keep timers from changing a sequence's state. */
const settings = {
  'auto.leader.rebalance.enable': false,
  'broker.session.timeout.ms': 60_000,
  'controller.quorum.fetch.timeout.ms': 30_000,
  'default.replication.factor': 1,
  'group.consumer.assignment.interval.ms': 0,
  'group.consumer.heartbeat.interval.ms': 5000,
  'group.consumer.session.timeout.ms': 45_000,
  'group.initial.rebalance.delay.ms': 0,
  'group.share.assignment.interval.ms': 0,
  'group.streams.assignment.interval.ms': 0,
  'group.streams.initial.rebalance.delay.ms': 0,
  'max.incremental.fetch.session.cache.slots': 100_000,
  'message.max.bytes': 1_048_588,
  'min.insync.replicas': 1,
  'offsets.topic.num.partitions': 1,
  'replica.lag.time.max.ms': 60_000,
  'share.coordinator.state.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
}

/** A resource without ACLs is open to everyone, so a sequence's ACLs apply only to its own resources. */
const authorizer = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': true,
}

/** With an authorizer, Sluice requires its nodes to be super users, which the anonymous user must not be here. */
const nodeIdentity = {
  'listener.security.protocol.map':
    'CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,PUBLIC:PLAINTEXT',
  'sasl.jaas.config': 'PlainLoginModule required username="node" password="differential";',
  'super.users': 'User:node',
}

/** Kafka otherwise delays each coordinator write. */
const kafkaTuning = {
  'group.coordinator.append.linger.ms': 0,
  'share.coordinator.append.linger.ms': 0,
}

interface Started {
  readonly bootstrap: string
  readonly controllerAddress?: string | null
  readonly close: () => Promise<void>
}

export async function startCluster(product: Product, family: Family): Promise<RunningCluster> {
  const cluster = await start(product, family)
  try {
    const portOf = (address: string): number => Number(address.split(':')[1])
    const { bootstrap, controllerAddress } = cluster
    const target = {
      ...(await findCoordinators(bootstrap.split(',').map(portOf))),
      controllerPort: typeof controllerAddress === 'string' ? portOf(controllerAddress) : undefined,
    }
    return {
      target,
      failovers: new Failovers(target),
      [Symbol.asyncDispose]: async () => cluster.close(),
    }
  } catch (cause) {
    await cluster.close()
    throw cause
  }
}

/** Only the single node that is compared with the testkit has an authorizer. */
async function start(product: Product, { nodeCount, isProcess }: Family): Promise<Started> {
  const hasAuthorizer = nodeCount === 1 && !isProcess
  const all = {
    ...settings,
    ...(hasAuthorizer && authorizer),
    'auto.create.topics.enable': isProcess,
  }
  const linesOf = (values: object): string[] => Object.entries(values).map((one) => one.join('='))
  if (product === 'Kafka') return KafkaCluster.start(nodeCount, linesOf({ ...all, ...kafkaTuning }))
  if (!isProcess)
    return TestCluster.start({
      brokers: nodeCount,
      ports: 'auto',
      settings: { ...all, ...(hasAuthorizer && nodeIdentity) },
    })
  const cluster = await startTemporaryCluster({ nodeCount, set: linesOf(all) })
  return {
    bootstrap: cluster.bootstrap,
    controllerAddress: cluster.status.nodes[0].quorum,
    close: registerCleanup(cluster[Symbol.asyncDispose]),
  }
}

/** Each coordinator's topic has one partition, so one node coordinates every key. */
async function findCoordinators(ports: readonly number[]): Promise<Target> {
  using session = new Session({ ports, groupCoordinator: 1, transactionCoordinator: 1 })
  const find = async (keyType: number): Promise<number> => {
    let node = -1
    await session.until('a coordinator', async () => {
      const response = await session.call('FindCoordinator', { keyType, coordinatorKeys: ['any'] })
      node = numberAt(response, 'coordinators.nodeId')
      return node > 0
    })
    return node
  }
  const target = { ports, groupCoordinator: await find(0), transactionCoordinator: await find(1) }
  await session.awaitTopics(['__consumer_offsets', '__transaction_state'])
  // Producer ID 0 is also the default of error responses, so no sequence may get it.
  await session.call('InitProducerId', { transactionalId: null, transactionTimeoutMs: 60_000 })
  return target
}
