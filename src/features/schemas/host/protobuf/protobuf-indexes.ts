/**
 * Maps between a record's message indexes and its message type. Serializers disagree on whether map entries have an
 * index, so the indexes of a message that is nested behind a map can mean several types. The record's fields then
 * decide, and a record that fits several types needs a serde to choose. `features/schemas/core/README.md` has the whole rule.
 */
import type { DescFile, DescMessage } from '@bufbuild/protobuf'
import { indexOptionNumbers } from '../../core/protobuf/map-entries.ts'
import { messageIndexBytes, messageIndexesAt } from '../../core/wire-format.ts'
import { schemaHeaderBytes } from '../../../../protocol/core/record/schema-id.ts'
import { wireMismatch } from './protobuf-wire-check.ts'

/** The user's statement of how the producers treat map entries in message indexes. */
export type MapEntries = 'skip' | 'count'

/** Whether a child of a message can be the one that a record means by `index`. */
type IndexRule = (child: Position, index: number) => boolean

interface Position {
  /** The index in the registered text. */
  readonly declared: number
  /** The number of preceding `map<K, V>` fields, whose entries `declared` does not count. */
  readonly mapsBefore: number
  /** The number of preceding declared entries, which `declared` counts. */
  readonly entriesBefore: number
}

const rules = {
  declared: ({ declared }, index) => index === declared,
  skip: ({ declared, entriesBefore }, index) => index === declared - entriesBefore,
  count: ({ declared, mapsBefore }, index) => index === declared + mapsBefore,
  // A range, because the text that was stored for a descriptor may list its maps earlier than the source did.
  either: ({ declared, mapsBefore }, index) => index >= declared && index <= declared + mapsBefore,
} as const satisfies Record<string, IndexRule>

/**
 * Returns a record's message type and the position of its fields. Throws if the type cannot be determined. An ambiguous
 * record has the type of `reader` if that serde writes the same indexes, so that a serde always reads its own records.
 */
export function messageOfRecord(
  file: DescFile,
  bytes: Uint8Array,
  {
    mapEntries,
    reader,
  }: { readonly mapEntries?: MapEntries | undefined; readonly reader?: DescMessage } = {},
): { readonly message: DescMessage; readonly at: number } {
  const [first] = file.messages
  if (first === undefined) throw new Error('the schema has no message')
  if (bytes[schemaHeaderBytes] === 0) return { message: first, at: schemaHeaderBytes + 1 }
  const { indexes = [], isExact = false, at = 0 } = messageIndexesAt(bytes) ?? {}
  const found = candidates(file, indexes, {
    body: bytes.subarray(at),
    how: isExact ? 'declared' : mapEntries,
  })
  const [message] = found
  if (found.length > 1) {
    const [declared] = candidates(file, indexes, { body: bytes.subarray(at), how: 'declared' })
    if (declared !== undefined && declared.name === reader?.name && found.includes(declared))
      return { message: declared, at }
    throw new Error(
      `the record’s message indexes [${indexes.join(', ')}] can mean ${found.map((one) => one.typeName).join(' or ')}, ` +
        'depending on whether its producer counted map entries: read it with serde.protobuf and the option mapEntries',
    )
  }
  if (message !== undefined) return { message, at }
  // The KafkaJS registry client writes no indexes. Its records start with the tag of a field, which is at least 8.
  if (!isExact && (bytes[schemaHeaderBytes] ?? 8) >= 8)
    return { message: first, at: schemaHeaderBytes }
  throw new Error(
    `the record’s message indexes [${indexes.join(', ')}] match no message of its schema`,
  )
}

/**
 * Returns a function that gives an encoded message its index bytes. They are padded where they would be ambiguous, but
 * not in a key, whose partition would change. With `count`, the serde needs the padding to read its own keys.
 */
export function indexWriter(
  message: DescMessage,
  mapEntries?: MapEntries,
): (body: Uint8Array, isValue: boolean) => Uint8Array {
  const path = pathOf(message)
  const indexes = path.map((one) => (one.parent?.nestedMessages ?? one.file.messages).indexOf(one))
  const [plain, exact] = [messageIndexBytes(indexes), messageIndexBytes(indexes, true)]
  if (!path.slice(0, -1).some((parent) => mapCountOf(parent) > 0)) return () => plain
  return (body, isValue) => {
    if (!isValue && mapEntries !== 'count') return plain
    // The registered text may be another one than the writer's, with its maps in other places.
    const found = candidates(message.file, indexes, { body, how: mapEntries, areMapsFirst: true })
    return found.length === 1 && found[0] === message ? plain : exact
  }
}

/** A message and the messages around it, outermost first. */
export function pathOf(message: DescMessage): readonly DescMessage[] {
  return message.parent === undefined ? [message] : [...pathOf(message.parent), message]
}

function candidates(
  file: DescFile,
  [top = -1, ...nested]: readonly number[],
  record: {
    readonly body: Uint8Array
    readonly how: keyof typeof rules | undefined
    readonly areMapsFirst?: boolean
  },
): readonly DescMessage[] {
  const resolve = (rule: IndexRule): readonly DescMessage[] =>
    nested.reduce(
      (parents, index) =>
        parents.flatMap((parent) =>
          positionsIn(parent, record.areMapsFirst === true)
            .filter((child) => rule(child, index))
            .map(({ message }) => message),
        ),
      file.messages.slice(top, top + 1).filter(() => top >= 0),
    )
  if (record.how !== undefined || nested.length === 0)
    return resolve(rules[record.how ?? 'declared'])
  // A producer that registered declared entries and then skipped them contradicts its own schema, so it comes last.
  const [likely, unlikely] = [resolve(rules.either), resolve(rules.skip)]
  const all = [...new Set([...likely, ...unlikely])]
  if (all.length <= 1) return all
  const fits = (type: DescMessage): boolean =>
    wireMismatch({ reader: type, writer: type }, record.body, true) === undefined
  return (
    [likely.filter(fits), unlikely.filter(fits), likely].find(({ length }) => length > 0) ?? all
  )
}

function positionsIn(
  parent: DescMessage,
  areMapsFirst: boolean,
): readonly (Position & { readonly message: DescMessage })[] {
  const isPlaceholder = (one: DescMessage): boolean =>
    optionOf(one, indexOptionNumbers.placeholder) > 0
  const mapCount =
    areMapsFirst && !parent.nestedMessages.some(isPlaceholder) ? mapCountOf(parent) : undefined
  return parent.nestedMessages
    .map((message, declared) => ({ message, declared }))
    .filter(({ message }) => !isPlaceholder(message))
    .map(({ message, declared }, index) => ({
      message,
      declared,
      entriesBefore: declared - index,
      mapsBefore: mapCount ?? optionOf(message, indexOptionNumbers.mapsBefore),
    }))
}

function mapCountOf({ fields }: DescMessage): number {
  return fields.filter(({ fieldKind }) => fieldKind === 'map').length
}

/** The value of a private varint option, or 0. */
function optionOf({ proto }: DescMessage, number: number): number {
  const bytes = proto.options?.$unknown?.find(({ no }) => no === number)?.data
  return bytes?.reduceRight((value, byte) => value * 128 + (byte & 127), 0) ?? 0
}
