/**
 * Encodes and decodes the JSON documents in a bucket: manifests, manifest pages, committed offsets, deletion markers
 * and the inventory. They are JSON so that a backup can be read without Sluice. Decoders throw `MalformedBytesError`,
 * also for an unknown format version or a wrong checksum.
 */
import { MalformedBytesError } from '../../../../base/bytes.ts'
import {
  type JsonObject,
  parseChecksummed,
  withChecksum,
} from '../../../../base/checksummed-json.ts'
import * as kinds from '../../../../protocol/core/api/shape.ts'
import { type Inventory } from './inventory.ts'
import { type Manifest, type StoredObject, type TopicSpec, unpaged } from './manifest.ts'

/** The committed offset of a group in one partition. */
export interface StoredOffset {
  readonly group: string
  readonly partition: number
  readonly committed: number
  /** Absent in backups of older releases. */
  readonly metadata?: string
  /** The group starts at the log start offset, wherever that is. */
  readonly isFromStart?: true
}

const format = 1

export function encodeManifest(manifest: Manifest): Uint8Array {
  return encode({ ...manifest, objects: unpaged(manifest) })
}

/** Decodes a manifest without the objects listed in its pages. `withPages` adds those. */
export function decodeManifest(bytes: Uint8Array): Manifest {
  const fields = decode(bytes)
  const epochs = listAt(fields, 'epochs').map((entry) => ({
    epoch: kinds.readNumber(kinds.epoch, numberAt(entry, 'epoch')),
    startOffset: kinds.readNumber(kinds.offset, numberAt(entry, 'startOffset')),
  }))
  const isOrdered = epochs.every((entry, index) => {
    const previous = epochs[index - 1] ?? { epoch: -1, startOffset: -1 }
    return previous.epoch < entry.epoch && previous.startOffset < entry.startOffset
  })
  if (!isOrdered) throw new MalformedBytesError('its epochs are out of order')
  return {
    leaderEpoch: kinds.readNumber(kinds.epoch, numberAt(fields, 'leaderEpoch')),
    revision: numberAt(fields, 'revision'),
    topic: topicOf(objectOf(fields['topic'])),
    start: kinds.readNumber(kinds.offset, numberAt(fields, 'start')),
    objects: listAt(fields, 'objects').map(storedObjectOf),
    pages: listAt(fields, 'pages').map((page) => ({
      name: nameIn(page),
      next: kinds.readNumber(kinds.offset, numberAt(page, 'next')),
    })),
    epochs,
    setAside: listAt(fields, 'setAside').map((aside) => ({
      name: nameIn(aside),
      atMs: numberAt(aside, 'atMs'),
    })),
    copiedAtMs: numberAt(fields, 'copiedAtMs'),
    ...('generation' in fields && { generation: numberAt(fields, 'generation') }),
  }
}

/**
 * Completes the result of `decodeManifest` with the objects of its pages, and checks that the objects are contiguous.
 */
export function withPages(manifest: Manifest, paged: readonly StoredObject[]): Manifest {
  const objects = [...paged, ...manifest.objects].filter(({ next }) => next > manifest.start)
  objects.forEach(({ name, base, next }, index) => {
    const previous = objects[index - 1]
    const isContiguous = previous === undefined ? base <= manifest.start : base === previous.next
    if (!isContiguous || next <= base)
      throw new MalformedBytesError(`offsets before ${name} are missing`)
  })
  return { ...manifest, objects }
}

export function encodePage(objects: readonly StoredObject[]): Uint8Array {
  return encode({ objects })
}

export function decodePage(bytes: Uint8Array): readonly StoredObject[] {
  return listAt(decode(bytes), 'objects').map(storedObjectOf)
}

export function encodeGroupOffsets(positions: readonly StoredOffset[]): Uint8Array {
  const stored = positions.map(({ group, partition, committed, metadata, isFromStart }) => ({
    group,
    partition,
    committed,
    metadata,
    isFromStart,
  }))
  return encode({ positions: stored })
}

export function decodeGroupOffsets(bytes: Uint8Array): readonly StoredOffset[] {
  return listAt(decode(bytes), 'positions').map((position) => ({
    group: stringAt(position, 'group'),
    partition: kinds.readNumber(kinds.partition, numberAt(position, 'partition')),
    committed: kinds.readNumber(kinds.integer, numberAt(position, 'committed')),
    ...('metadata' in position && { metadata: stringAt(position, 'metadata') }),
    ...(position['isFromStart'] === true && { isFromStart: true as const }),
  }))
}

export function encodeDeletion(atMs: number): Uint8Array {
  return encode({ atMs })
}

/** Returns the wall-clock time at which the topic's deletion was detected. */
export function decodeDeletion(bytes: Uint8Array): number {
  return numberAt(decode(bytes), 'atMs')
}

export function encodeInventory(inventory: Inventory): Uint8Array {
  return encode(inventory)
}

export function decodeInventory(bytes: Uint8Array): Inventory {
  const fields = decode(bytes)
  const counts = objectOf(fields['counts'])
  return {
    topics: listAt(fields, 'topics').map((topic) => ({
      name: stringAt(topic, 'name'),
      id: stringAt(topic, 'id'),
      isCompacted: topic['isCompacted'] === true,
    })),
    topicDefaults: stringsAt(fields, 'topicDefaults'),
    clusterConfigKeys: Object.values(stringsAt(fields, 'clusterConfigKeys')),
    configuredGroups: Object.values(stringsAt(fields, 'configuredGroups')),
    counts: {
      users: numberAt(counts, 'users'),
      acls: numberAt(counts, 'acls'),
      quotas: numberAt(counts, 'quotas'),
      mirrors: numberAt(counts, 'mirrors'),
    },
  }
}

export function encodeShareGroups(groups: readonly string[]): Uint8Array {
  return encode({ groups })
}

export function decodeShareGroups(bytes: Uint8Array): readonly string[] {
  return Object.values(stringsAt(decode(bytes), 'groups'))
}

function topicOf(fields: JsonObject): TopicSpec {
  return {
    name: stringAt(fields, 'name'),
    partitionCount: kinds.readNumber(kinds.partition, numberAt(fields, 'partitionCount')),
    replicationFactor: numberAt(fields, 'replicationFactor'),
    configs: stringsAt(fields, 'configs'),
    asOf: numberAt(fields, 'asOf'),
  }
}

function storedObjectOf(fields: JsonObject): StoredObject {
  return {
    name: nameIn(fields),
    base: kinds.readNumber(kinds.offset, numberAt(fields, 'base')),
    next: kinds.readNumber(kinds.offset, numberAt(fields, 'next')),
    bytes: kinds.readNumber(kinds.count, numberAt(fields, 'bytes')),
    indexBytes: kinds.readNumber(kinds.count, numberAt(fields, 'indexBytes')),
    maxTimestampMs: numberAt(fields, 'maxTimestampMs'),
    ...('appendedAtMs' in fields && { appendedAtMs: numberAt(fields, 'appendedAtMs') }),
  }
}

/**
 * The name becomes the last part of a key, or of a file path if the store is a directory, so it must not escape its
 * prefix.
 */
function nameIn(fields: JsonObject): string {
  const name = stringAt(fields, 'name')
  if (/^\w[\w.-]*$/.test(name)) return name
  throw new MalformedBytesError('it refers to an object outside its directory')
}

function encode(fields: object): Uint8Array {
  return withChecksum(JSON.stringify({ format, ...fields }))
}

function decode(bytes: Uint8Array): JsonObject {
  return parseChecksummed(bytes, format)
}

function objectOf(value: unknown): JsonObject {
  if (typeof value === 'object' && value !== null) return value as JsonObject
  throw new MalformedBytesError('a required JSON object is missing')
}

function listAt(fields: JsonObject, key: string): readonly JsonObject[] {
  const value = fields[key]
  if (Array.isArray(value)) return value.map(objectOf)
  throw new MalformedBytesError(`its ${key} is not a list`)
}

/** Reads an object or array whose values are all strings. */
function stringsAt(fields: JsonObject, key: string): Readonly<Record<string, string>> {
  const strings = objectOf(fields[key])
  return Object.fromEntries(Object.keys(strings).map((name) => [name, stringAt(strings, name)]))
}

function numberAt(fields: JsonObject, key: string): number {
  const value = fields[key]
  if (typeof value === 'number') return value
  throw new MalformedBytesError(`its ${key} is not a number`)
}

function stringAt(fields: JsonObject, key: string): string {
  const value = fields[key]
  if (typeof value === 'string') return value
  throw new MalformedBytesError(`its ${key} is not a string`)
}
