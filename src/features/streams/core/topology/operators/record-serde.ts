/** A serde for complete records (timestamp, key, value and headers), used by the stores that buffer records. */
import { ByteReader, type ByteWriter } from '../../../../../base/bytes.ts'
import { defensiveSerde } from '../../../../../base/deep-copy.ts'
import { type Serde } from '../../../../../base/serde.ts'
import { type RecordHeader, type StreamRecord } from '../record.ts'
import { writtenBytes } from '../stores/row-writer.ts'

export function recordSerde<K, V>(
  keySerde: Serde<K>,
  valueSerde: Serde<V>,
): Serde<StreamRecord<K, V>> {
  const [key, value] = [defensiveSerde(keySerde), defensiveSerde(valueSerde)]
  const write = (writer: ByteWriter, record: StreamRecord<K, V>): void => {
    writer.int64(record.timestampMs)
    writeOptional(writer, record.key === undefined ? undefined : key.serialize(record.key))
    writeOptional(writer, record.value === undefined ? undefined : value.serialize(record.value))
    writer.varint(record.headers.length)
    for (const header of record.headers) {
      writer.text(header.name)
      writeOptional(writer, header.value)
    }
  }
  return {
    serialize: (record) => writtenBytes(record, write),
    deserialize: (bytes) => {
      const reader = new ByteReader(bytes ?? new Uint8Array(0))
      const timestampMs = reader.int64()
      const keyBytes = readOptional(reader)
      const valueBytes = readOptional(reader)
      const headers: RecordHeader[] = []
      for (let left = reader.varint(); left > 0; left--) {
        headers.push({ name: reader.text(), value: readOptional(reader) })
      }
      return {
        key: keyBytes === undefined ? (undefined as K) : key.deserialize(keyBytes), // the key was undefined when written
        value: valueBytes === undefined ? (undefined as V) : value.deserialize(valueBytes), // likewise
        timestampMs,
        headers,
      }
    },
  }
}

/** Writes length-prefixed bytes. A length of -1 represents `undefined`. */
export function writeOptional(writer: ByteWriter, bytes: Uint8Array | undefined): void {
  writer.varint(bytes === undefined ? -1 : bytes.length)
  if (bytes !== undefined) writer.bytes(bytes)
}

export function readOptional(reader: ByteReader): Uint8Array | undefined {
  const length = reader.varint()
  return length < 0 ? undefined : reader.bytes(length)
}
