/**
 * The two spellings of a map: `map<K, V> labels`, and `repeated LabelsEntry labels` with a nested message that has the
 * option `map_entry`, as in descriptors and in the text of Java's serializer. They differ only in message indexes: an
 * entry that the text declares has an index, and the entry of a `map<K, V>` has none.
 */
import { camelCase, optionIn } from './descriptor-fields.ts'
import { type ProtoField, type ProtoMessage } from './file.ts'

/**
 * Private message options in the descriptors that the registry serves. Other clients ignore them.
 * - `mapsBefore`: the number of `map<K, V>` fields that precede a nested message.
 * - `placeholder`: marks an empty message that occupies the index of a declared entry.
 */
export const indexOptionNumbers = { mapsBefore: 57_001, placeholder: 57_002 } as const

export function entryName({ name }: Pick<ProtoField, 'name'>): string {
  return `${camelCase(`_${name}`)}Entry`
}

/** Turns declared entries into map fields, and notes in each remaining nested message how many preceded it. */
export function withMapFields(message: ProtoMessage): ProtoMessage {
  const entries = new Map(
    message.messages
      .filter(({ options }) => optionIn(options, 'map_entry') === 'true')
      .map((one) => [one.name, one]),
  )
  if (entries.size === 0) return message
  const folded = new Set<ProtoMessage>()
  const fields = message.fields.map((field): ProtoField => {
    const [name = '', parent = message.name] = field.type.split('.').reverse()
    const entry = parent === message.name ? entries.get(name) : undefined
    const [key, value] = [1, 2].map((at) => entry?.fields.find(({ number }) => number === at))
    if (field.label !== 'repeated' || !entry || !key || !value) return field
    folded.add(entry)
    return { ...field, label: undefined, keyType: key.type, type: value.type }
  })
  const messages: ProtoMessage[] = []
  for (const [index, one] of message.messages.entries())
    if (!folded.has(one)) messages.push({ ...one, entriesBefore: index - messages.length })
  return { ...message, fields, messages }
}
