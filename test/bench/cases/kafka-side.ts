/** The Kafka side of a comparison: a broker with default settings, driven by Kafka's performance tools. */
import { setTimeout as pause } from 'node:timers/promises'
import { KafkaCluster } from '../kafka/kafka-cluster.ts'
import {
  consumerPerformance,
  endToEndLatency,
  type PayloadSource,
  producerPerformance,
} from '../kafka/kafka-load.ts'
import { type LoadResult } from '../load/spec.ts'
import { createTopic, deleteTopic, type TopicSpec, topicSettings } from '../kafka/topics.ts'
import { type Case } from './cases.ts'
import { scaledCount, formatSettings, type Side, type Timing } from './side.ts'

const deletionMs = 1500
/** Added to the timeout of a run, which is otherwise derived from the previous run's rate. */
const timeoutSlackSeconds = 120

/** The topic of a case. Both sides remove deleted files within a second, so that the disk is idle for the next run. */
function topicSpecOf({ flush, partitionCount, nodeCount }: Case): TopicSpec {
  const extraConfig = { 'file.delete.delay.ms': '1000' }
  return { flush, partitions: partitionCount, replicas: nodeCount, extraConfig }
}

/** Java producer settings that differ from the defaults. With one replica, `acks=1` is as safe as `acks=all`. */
function kafkaProducerProperties(load: Case): readonly string[] {
  return [
    load.nodeCount === 1 ? 'acks=1' : 'acks=all',
    ...(load.isTuned === true ? ['linger.ms=5', 'batch.size=131072'] : []),
  ]
}

/** The result of a case's warm-up: the faster payload source, and the rate reached with it. */
interface Calibration {
  readonly rate: number
  readonly payload: PayloadSource
}

export async function startKafka(nodeCount: number): Promise<Side> {
  const kafka = await KafkaCluster.start(nodeCount)
  return sideOf(kafka)
}

function sideOf(kafka: KafkaCluster): Side {
  const calibrations = new Map<string, Calibration>()
  let topicCount = 0
  const produce = async (
    load: Case,
    topic: string,
    options: Calibration & { readonly warmUpCount: number; readonly recordCount: number },
  ): Promise<LoadResult> => {
    const { work } = load
    const { warmUpCount, recordCount, payload } = options
    return producerPerformance(kafka, {
      topic,
      recordBytes: work.recordBytes,
      warmUpCount,
      recordCount,
      payload,
      properties: kafkaProducerProperties(load),
      limitSeconds: timeoutSlackSeconds + (20 * (warmUpCount + recordCount)) / options.rate,
      ...(work.type === 'rate' && { recordsPerSecond: work.recordsPerSecond }),
    })
  }
  const withTopic = async (
    load: Case,
    work: (topic: string) => Promise<LoadResult>,
  ): Promise<LoadResult> => {
    const topic = `${load.name}-${(topicCount += 1)}`
    await createTopic(kafka, topic, topicSpecOf(load))
    try {
      return await work(topic)
    } finally {
      await deleteTopic(kafka, topic)
      await pause(deletionMs)
    }
  }
  /** Tries both payload sources and keeps the faster one for the measurement. */
  const calibrate = async (load: Case, timing: Timing): Promise<void> => {
    const attempts: Calibration[] = []
    let rate = load.guess
    for (const payload of ['generator', 'file'] as const) {
      const warmUpCount = (rate * timing.warmUpSeconds) / 2
      const options = { rate, payload, warmUpCount, recordCount: rate * timing.warmUpSeconds }
      const result = await withTopic(load, async (topic) => produce(load, topic, options))
      rate = result.recordsPerSecond
      attempts.push({ rate, payload })
    }
    const best = attempts.reduce((one, other) => (other.rate > one.rate ? other : one))
    calibrations.set(load.name, best)
  }
  return {
    name: 'Kafka',
    pids: kafka.pids,
    settings: (load) =>
      `topic ${formatSettings(topicSettings(topicSpecOf(load)))} producer ${kafkaProducerProperties(load).join(' ')}`,
    prepare: async (load, timing) => {
      const { work } = load
      const isRated = work.type === 'produce' || work.type === 'rate'
      if (isRated && timing.warmUpSeconds > 0) await calibrate(load, timing)
      if (work.type !== 'consume') return
      await createTopic(kafka, load.name, topicSpecOf(load))
      const filling = { rate: load.guess, payload: 'file', warmUpCount: 1 } as const
      const recordCount = scaledCount(work.recordCount, timing)
      await produce(load, load.name, { ...filling, recordCount })
    },
    measure: async (load, timing) => {
      const { work } = load
      switch (work.type) {
        case 'produce':
        case 'rate': {
          const { rate, payload } = calibrations.get(load.name) ?? {
            rate: load.guess,
            payload: 'file',
          }
          const perSecond = work.type === 'rate' ? work.recordsPerSecond : rate
          const options = {
            rate,
            payload,
            warmUpCount: perSecond * timing.warmUpSeconds,
            recordCount: perSecond * timing.seconds,
          }
          return withTopic(load, async (topic) => produce(load, topic, options))
        }
        case 'consume':
          return consumerPerformance(kafka, load.name, scaledCount(work.recordCount, timing))
        case 'end-to-end': {
          const recordCount = scaledCount(work.recordCount, timing)
          const { recordBytes } = work
          return withTopic(load, async (topic) =>
            endToEndLatency(kafka, { topic, recordBytes, recordCount }),
          )
        }
      }
    },
    finish: async (load) => {
      if (load.work.type === 'consume') await deleteTopic(kafka, load.name)
    },
    close: kafka.close,
  }
}
