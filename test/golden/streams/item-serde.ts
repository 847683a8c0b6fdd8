/**
 * One serde for all keys and values in the golden cases. Its bytes sort like Kafka's: strings by UTF-8 and integers by
 * value.
 */
import { concatBytes, textOf as decodeText, utf8 } from '../../../src/base/bytes.ts'
import { int64Serde, windowedSerde, type Serde } from '../../../src/base/serde.ts'
import { textOf, type Item } from './functions.ts'

const windowed: Serde<Item> = {
  serialize: (item) => windowedSerde(itemSerde).serialize(item as never), // `itemSerde` checks the type
  deserialize: (bytes) => windowedSerde(itemSerde).deserialize(bytes),
}
const text: Serde<Item> = {
  serialize: (item) => utf8(textOf(item)),
  deserialize: (bytes) => decodeText(bytes ?? new Uint8Array(0)),
}
const kinds: readonly Serde<Item>[] = [text, int64Serde as Serde<Item>, windowed]

export const itemSerde: Serde<Item> = {
  serialize: (item) => {
    if (item === undefined) return undefined
    const kind = typeof item === 'string' ? 0 : typeof item === 'number' ? 1 : 2
    return concatBytes([new Uint8Array([kind]), kinds[kind]?.serialize(item) ?? new Uint8Array(0)])
  },
  deserialize: (bytes) =>
    bytes === undefined ? undefined : kinds[bytes[0] ?? 0]?.deserialize(bytes.subarray(1)),
}
