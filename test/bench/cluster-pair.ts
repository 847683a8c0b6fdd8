/** Starts a Sluice cluster and an Apache Kafka cluster of the same size, both with default durability. */
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'
import { type KafkaServer } from './kafka/java.ts'
import { KafkaCluster } from './kafka/kafka-cluster.ts'
import { registerCleanup } from './cleanup.ts'

/** A running cluster that speaks the Kafka protocol and can be shut down. */
export interface RunningServer extends KafkaServer {
  readonly close: () => Promise<void>
}

/** `ours` is Sluice and `theirs` is the baseline, by default Kafka. */
export interface ClusterPair {
  readonly ours: KafkaServer
  readonly theirs: KafkaServer
  readonly [Symbol.asyncDispose]: () => Promise<void>
}

/**
 * Kafka ignores a deleted topic's `file.delete.delay.ms`. By default it would free the files a minute later, during
 * another round, and freeing a gigabyte stalls the fsyncs on the shared disk for about a second.
 */
const kafkaSettings = ['log.segment.delete.delay.ms=1000']

/**
 * Starts both clusters, each with `settings` in the form `NAME=VALUE`. The one that is not being measured stays up and
 * idle.
 */
export async function startClusterPair(
  nodeCount: number,
  startTheirs: (nodeCount: number, settings: readonly string[]) => Promise<RunningServer> = async (
    count,
    more,
  ) => KafkaCluster.start(count, [...kafkaSettings, ...more]),
  settings: readonly string[] = [],
): Promise<ClusterPair> {
  const ours = await startSluiceServer(nodeCount, startTemporaryCluster, settings)
  const theirs = await startTheirs(nodeCount, settings)
  const close = async (): Promise<void> => {
    await ours.close()
    await theirs.close()
  }
  return { ours, theirs, [Symbol.asyncDispose]: close }
}

export async function startSluiceServer(
  nodeCount: number,
  start = startTemporaryCluster,
  settings: readonly string[] = [],
): Promise<RunningServer> {
  const running = await start({ nodeCount, set: settings })
  return {
    bootstrap: running.bootstrap,
    pids: running.status.nodes.flatMap(({ pid }) => pid ?? []),
    close: registerCleanup(async () => running[Symbol.asyncDispose]()),
  }
}
