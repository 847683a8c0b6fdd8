/**
 * The record format of `_schemas`: JSON keys and values, compatible with Confluent's registry, Karapace and Redpanda.
 * The two Sluice-specific record types use the key type NOOP, which those registries skip. The README of `features/schemas/core`
 * lists every record.
 */
import { MalformedBytesError, textOf, utf8 } from '../../../../base/bytes.ts'
import {
  compatibilityLevels,
  type SchemaMode,
  schemaModes,
  schemaNumberMax,
  type SchemaReference,
  type SchemaSettings,
  schemaTypes,
  type SubjectVersion,
} from '../api/schemas.ts'
import {
  type KeyedRecord,
  type RecordCodec,
} from '../../../../log/state-machine/core/state-machine.ts'

type JsonFields = Readonly<Record<string, unknown>>

export interface StoredVersion extends SubjectVersion {
  /** Fields that another registry wrote, such as `metadata`. They are preserved when the record is rewritten. */
  readonly others?: JsonFields
}

/** A record without `value` is a tombstone. `subject` is undefined for the global config and mode. */
export type RegistryRecord = {
  /** The key as it appears in the log, if another registry serialized it differently from Confluent. */
  readonly rawKey?: string
} & (
  | {
      readonly type: 'version'
      readonly subject: string
      readonly version: number
      readonly value?: StoredVersion
    }
  /** Soft-deletes all versions up to `value`. */
  | { readonly type: 'subject-deleted'; readonly subject: string; readonly value?: number }
  | {
      readonly type: 'config'
      readonly subject: string | undefined
      readonly value?: Omit<SchemaSettings, 'mode'>
    }
  | { readonly type: 'mode'; readonly subject: string | undefined; readonly value?: SchemaMode }
  /** The highest ID so far, and the incarnation of the log in which it was assigned. */
  | { readonly type: 'last-id'; readonly value: { readonly id: number; readonly life: string } }
  /** An ID whose schema was permanently deleted, with the checksum of that schema. */
  | { readonly type: 'retired-id'; readonly id: number; readonly value: number }
  /** A record that is skipped during replay. This type is never written. */
  | { readonly type: 'left-out'; readonly why: 'unreadable' | 'context' }
)

const lastIdName = 'sluice-last-id'
const retiredName = 'sluice-retired-id'

export const registryCodec: RecordCodec<RegistryRecord> = {
  encode: (record) => {
    const value = valueOf(record)
    const key = utf8(record.rawKey ?? keyOf(record))
    return value === undefined ? { key } : { key, value: utf8(JSON.stringify(value)) }
  },
  decode: (keyed) => {
    try {
      return decode(keyed)
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError || cause instanceof SyntaxError)) throw cause
      return { type: 'left-out', why: 'unreadable' }
    }
  },
}

/** The key as Confluent's registry serializes it. */
export function keyOf(record: RegistryRecord): string {
  const key = (keytype: string, subject: string | null): string =>
    JSON.stringify({ keytype, subject, magic: 0 })
  switch (record.type) {
    case 'version':
      return JSON.stringify({
        keytype: 'SCHEMA',
        subject: record.subject,
        version: record.version,
        magic: 1,
      })
    case 'subject-deleted':
      return key('DELETE_SUBJECT', record.subject)
    case 'config':
    case 'mode':
      return key(record.type.toUpperCase(), record.subject ?? null)
    case 'retired-id':
      return key('NOOP', `${retiredName}-${record.id}`)
    default:
      return key('NOOP', lastIdName)
  }
}

function valueOf(record: RegistryRecord): JsonFields | undefined {
  if (record.type === 'left-out' || record.value === undefined) return undefined
  switch (record.type) {
    case 'version': {
      const { subject, version, id, schema, isDeleted, others } = record.value
      return {
        subject,
        version,
        id,
        ...(schema.type !== 'AVRO' && { schemaType: schema.type }),
        ...(schema.references.length > 0 && { references: schema.references }),
        ...others,
        schema: schema.text,
        deleted: isDeleted,
      }
    }
    case 'subject-deleted':
      return { subject: record.subject, version: record.value }
    case 'config':
      return { compatibilityLevel: record.value.compatibility, normalize: record.value.normalize }
    case 'mode':
      return { mode: record.value }
    case 'last-id':
      return record.value
    case 'retired-id':
      return { id: record.id, checksum: record.value }
  }
}

function decode(keyed: KeyedRecord): RegistryRecord | undefined {
  const rawKey = textOf(keyed.key ?? new Uint8Array(0))
  const key = fieldsOf(JSON.parse(rawKey))
  const isEmpty = keyed.value === undefined || keyed.value.length === 0
  const value = isEmpty ? undefined : fieldsOf(JSON.parse(textOf(keyed.value)))
  const subject = typeof key['subject'] === 'string' ? key['subject'] : undefined
  if (subject?.startsWith(':.') === true) return { type: 'left-out', why: 'context' }
  if (key['keytype'] === 'NOOP') return value && sluiceRecord(subject ?? '', value)
  const record = confluentRecord({ key, subject }, value)
  return record === undefined || rawKey === keyOf(record) ? record : { ...record, rawKey }
}

function sluiceRecord(name: string, value: JsonFields): RegistryRecord | undefined {
  if (name === lastIdName)
    return { type: 'last-id', value: { id: schemaNumber(value['id']), life: text(value['life']) } }
  if (!name.startsWith(retiredName)) return undefined
  return { type: 'retired-id', id: schemaNumber(value['id']), value: Number(value['checksum']) }
}

function confluentRecord(
  { key, subject }: { readonly key: JsonFields; readonly subject: string | undefined },
  value: JsonFields | undefined,
): RegistryRecord | undefined {
  switch (key['keytype']) {
    case 'SCHEMA': {
      const subjectVersion = { subject: text(subject), version: schemaNumber(key['version']) }
      return {
        type: 'version',
        ...subjectVersion,
        ...(value && { value: { ...subjectVersion, ...versionOf(value) } }),
      }
    }
    case 'DELETE_SUBJECT':
      return {
        type: 'subject-deleted',
        subject: text(subject),
        ...(value && { value: schemaNumber(value['version']) }),
      }
    case 'CONFIG': {
      const compatibility = compatibilityLevels.find((one) => one === value?.['compatibilityLevel'])
      const normalize = value?.['normalize']
      const config = {
        ...(compatibility !== undefined && { compatibility }),
        ...(typeof normalize === 'boolean' && { normalize }),
      }
      return { type: 'config', subject, ...(value && { value: config }) }
    }
    case 'MODE':
      return { type: 'mode', subject, ...(value && { value: oneOf(schemaModes, value['mode']) }) }
    default:
      return undefined
  }
}

const knownFields = ['subject', 'version', 'id', 'schema', 'schemaType', 'references', 'deleted']

function versionOf(value: JsonFields): Omit<StoredVersion, 'subject' | 'version'> {
  const given: unknown = value['references']
  const references = (Array.isArray(given) ? given : []).map((item: unknown): SchemaReference => {
    const { name, subject, version } = fieldsOf(item)
    return { name: text(name), subject: text(subject), version: schemaNumber(version) }
  })
  const type = oneOf(schemaTypes, value['schemaType'] ?? 'AVRO')
  const others = Object.entries(value).filter(([name]) => !knownFields.includes(name))
  return {
    id: schemaNumber(value['id']),
    isDeleted: value['deleted'] === true,
    schema: { type, text: text(value['schema']), references },
    ...(others.length > 0 && { others: Object.fromEntries(others) }),
  }
}

function fieldsOf(value: unknown): JsonFields {
  if (typeof value === 'object' && value !== null) return value as JsonFields // decoder
  throw new MalformedBytesError('expected an object')
}

function text(value: unknown): string {
  if (typeof value === 'string') return value
  throw new MalformedBytesError('expected a string')
}

function schemaNumber(value: unknown): number {
  const isInteger = typeof value === 'number' && Number.isInteger(value)
  if (isInteger && value >= 0 && value <= schemaNumberMax) return value
  throw new MalformedBytesError('invalid ID or version')
}

function oneOf<W extends string>(words: readonly W[], value: unknown): W {
  const word = words.find((one) => one === value)
  if (word === undefined) throw new MalformedBytesError('unknown enum value')
  return word
}
