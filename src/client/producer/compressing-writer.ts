/**
 * Writes copies of consumed records. `max.message.bytes` applies after compression, so a record that arrived compressed
 * may exceed it when it is written again as it was read.
 */
import { producerDefaults } from '../../config/client-defaults.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { SluiceError } from '../errors.ts'
import { type ProducerRecord, type SendResult } from '../records.ts'
import { Producer } from './producer.ts'

type Send = (
  topic: string,
  record: ProducerRecord<Uint8Array, Uint8Array | undefined>,
) => Promise<SendResult>

/** Sends with `producer`, and again with gzip, which every host has, if the record is rejected as too large. */
export function compressingWriter(
  cluster: ClusterView,
  producer: Producer,
  deliveryTimeoutMs: number = producerDefaults.deliveryTimeoutMs,
): { readonly send: Send } {
  const send: Send = async (topic, record) => {
    try {
      return await producer.send(topic, record)
    } catch (cause) {
      if (!(cause instanceof SluiceError) || cause.code !== 'MESSAGE_TOO_LARGE') throw cause
    }
    const options = { ...producerDefaults, deliveryTimeoutMs, compression: 'gzip' } as const
    const compressing = new Producer(cluster, options)
    try {
      return await compressing.send(topic, record)
    } finally {
      await compressing.close()
    }
  }
  return { send }
}
