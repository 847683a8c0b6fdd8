/** Tests that every JSON document in a bucket detects corruption, and that documents without a checksum still open. */
import { isDeepStrictEqual } from 'node:util'
import { describe, expect, test } from 'vitest'
import { MalformedBytesError, textOf, utf8 } from '../../../../../../src/base/bytes.ts'
import { epoch, offset } from '../../../../../../src/base/id.ts'
import {
  checkedDocument,
  decodeHead,
  documentName,
  encodeHead,
} from '../../../../../../src/features/tiered-storage/core/backup/series.ts'
import { encodeDocument } from '../../../../../../src/features/tiered-storage/core/backup/json-codec.ts'
import {
  decodeRegistrySnapshot,
  encodeRegistrySnapshot,
} from '../../../../../../src/features/schemas/core/registry/snapshot.ts'
import * as documents from '../../../../../../src/features/tiered-storage/core/tiered/documents.ts'

const range = { base: offset(0), next: offset(5) }
const objects = [{ name: 'a.records', ...range, bytes: 900, indexBytes: 50, maxTimestampMs: 1e21 }]
const configs = { 'retention.ms': '1000', 7: 'ü\u2028', checksum: 'none' }
const manifest = {
  leaderEpoch: epoch(1),
  revision: 2,
  topic: { name: 't', partitionCount: 1, replicationFactor: 3, configs, asOf: 9 },
  start: offset(0),
  objects,
  pages: [],
  epochs: [{ epoch: epoch(0), startOffset: offset(0) }],
  setAside: [],
  copiedAtMs: 1234.5,
}
const inventory = {
  topics: [{ name: 't', id: 'id', isCompacted: false }],
  topicDefaults: configs,
  clusterConfigKeys: [],
  configuredGroups: ['g'],
  counts: { users: 1, acls: 2, quotas: 3, mirrors: 4 },
}
const offsets = [{ group: 'g', partition: 0, committed: 3, metadata: '"' }]
const points = [
  { name: `0000000001-5-ab-${'A'.repeat(22)}.point`, sequence: 1, atMs: 5, isPartial: false },
]
const registry = {
  leaderEpoch: 3,
  records: [{ type: 'last-id', value: { id: 12, life: 'one' } }],
} as const

describe.each<[string, unknown, Uint8Array, (bytes: Uint8Array) => unknown]>([
  ['manifest', manifest, documents.encodeManifest(manifest), documents.decodeManifest],
  ['page', objects, documents.encodePage(objects), documents.decodePage],
  ['offsets', offsets, documents.encodeGroupOffsets(offsets), documents.decodeGroupOffsets],
  ['deletion marker', 1234, documents.encodeDeletion(1234), documents.decodeDeletion],
  ['inventory', inventory, documents.encodeInventory(inventory), documents.decodeInventory],
  ['share groups', ['g'], documents.encodeShareGroups(['g']), documents.decodeShareGroups],
  ['head', points, encodeHead(points), decodeHead],
  ['schemas', registry, encodeRegistrySnapshot(registry), decodeRegistrySnapshot],
])('%s', (_, value, bytes, decode) => {
  test('every flipped bit is detected', () => {
    const missed: number[] = []
    for (let bit = 0; bit < bytes.length * 8; bit++) {
      const at = bit >> 3
      try {
        const decoded = decode(bytes.with(at, (bytes[at] ?? 0) ^ (1 << (bit & 7))))
        // 1e+21 and 1E+21 are the same number.
        if (bytes[at + 1] !== 0x2b || !isDeepStrictEqual(decoded, value)) missed.push(bit)
      } catch (cause) {
        if (!(cause instanceof MalformedBytesError)) throw cause
      }
    }
    expect(missed).toHaveLength(0)
  })

  test('it opens as written, without a checksum as older releases wrote it, and reformatted', () => {
    const text = textOf(bytes)
    const older = text.replace(/,"checksum":"crc32c:\w+"/, '')
    const reformatted = `\uFEFF${text.replaceAll('\n', ' \r\n').replaceAll(/(?<!\\)":/g, '": ')}`
    for (const form of [text, older, reformatted, text.trimEnd(), `${text}\r\n\n`])
      expect(decode(utf8(form))).toEqual(value)
  })
})

test('the checksum in the name of a restore point ignores whitespace, but not a changed value', () => {
  const bytes = encodeDocument({ topics: ['orders'] })
  const name = documentName('point', bytes, { sequence: 1, atMs: 5, uuid: 'A'.repeat(22) })
  const indented = JSON.stringify(JSON.parse(textOf(bytes)), undefined, 2).replaceAll('\n', '\r\n')
  expect(checkedDocument(name, utf8(indented))).toEqual(bytes)
  expect(() => checkedDocument(name, utf8(indented.replace('orders', 'orderr')))).toThrow(
    'checksum',
  )
})
