/**
 * The keys of a table's objects. Every file is immutable, and its name holds the version of the only commit that may
 * first reference it, a random part, and the checksum of its contents. A data file with late rows adds their append time.
 */
import { MalformedBytesError } from '../../../../base/bytes.ts'
import { crc32c } from '../../../../base/crc32c.ts'
import { type ClusterId, type TopicId } from '../../../../base/id.ts'

const suffixes = {
  data: '.parquet',
  manifest: '-m.avro',
  'manifest-list': '-snap.avro',
  metadata: '.metadata.json',
} as const
export type FileKind = keyof typeof suffixes

/** The directories of a table. A file's path is relative to the table, such as `data/NAME.parquet`. */
export const tableDirectories = ['data/', 'metadata/'] as const

/** The only mutable object of a table. It names the current metadata file. */
export const pointerPath = 'metadata/version-hint.text'

const pathPattern = /^(?:data|metadata)\/(\d{5,15})-[\da-f]{13}-([\da-f]{8})[-.][a-z.]+$/

/** Older releases accept only letters after the checksum. */
const digitLetters = 'abcdefghij'

export function warehousePrefix(clusterId: ClusterId): string {
  return `${clusterId}/iceberg/`
}

export function tablePrefix(clusterId: ClusterId, topicId: TopicId): string {
  return `${warehousePrefix(clusterId)}${topicId}/`
}

/** The URL that readers use for a table. They take a file URL's path literally, so it is not percent-encoded. */
export function tableLocation(storeUrl: string, prefix: string): string {
  const url = storeUrl.startsWith('file:') ? decodeURIComponent(storeUrl) : storeUrl
  return `${url.replace(/\/$/, '')}/${prefix.slice(0, -1)}`
}

/** `random` is in [0, 1). */
export function filePath(
  kind: FileKind,
  file: {
    readonly version: number
    readonly random: number
    readonly bytes: Uint8Array
    readonly appendedAtMs?: number | undefined
  },
): string {
  const parts = [
    String(file.version).padStart(5, '0'),
    hex(Math.floor(file.random * 2 ** 52), 13),
    hex(crc32c(file.bytes), 8),
    ...(file.appendedAtMs === undefined ? [] : [lettersOf(file.appendedAtMs)]),
  ]
  return `${kind === 'data' ? 'data' : 'metadata'}/${parts.join('-')}${suffixes[kind]}`
}

/** Returns undefined for the pointer, and for an object that no writer created. */
export function versionOfPath(path: string): number | undefined {
  const version = pathPattern.exec(path)?.[1]
  return version === undefined ? undefined : Number(version)
}

/** The time by which a data file's records were appended. Undefined if their timestamps show it. */
export function appendTimeOfPath(path: string): number | undefined {
  const letters = /-[\da-f]{13}-[\da-f]{8}-([a-j]+)\.parquet$/.exec(path)?.[1]
  return letters === undefined
    ? undefined
    : Number(letters.replaceAll(/./g, (letter) => String(digitLetters.indexOf(letter))))
}

function lettersOf(ms: number): string {
  return String(Math.max(0, Math.ceil(ms))).replaceAll(/\d/g, (digit) =>
    digitLetters.charAt(Number(digit)),
  )
}

/** Throws `MalformedBytesError` unless these are the bytes that were written to the path. */
export function verifyFile(path: string, bytes: Uint8Array): void {
  if (pathPattern.exec(path)?.[2] !== hex(crc32c(bytes), 8))
    throw new MalformedBytesError('its checksum is wrong')
}

/** The inverse of `${location}/${path}`. */
export function pathOfUrl(url: string): string {
  return checked(url.split('/').slice(-2).join('/'))
}

/** Readers that open a table by its location append `.metadata.json` to the pointer's text. */
export function pointerTextOf(metadataPath: string): string {
  return metadataPath.slice('metadata/'.length, -suffixes.metadata.length)
}

export function metadataPathOf(pointerText: string): string {
  return checked(`metadata/${pointerText}${suffixes.metadata}`)
}

function checked(path: string): string {
  if (pathPattern.test(path)) return path
  throw new MalformedBytesError(`${JSON.stringify(path.slice(0, 100))} is not a file of a table`)
}

function hex(value: number, digitCount: number): string {
  return value.toString(16).padStart(digitCount, '0')
}
