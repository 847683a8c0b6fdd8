/** Writes encoded files into a directory as an Iceberg table, with the product's metadata code and without a cluster. */
import { randomUUID } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { utf8 } from '../../../src/base/bytes.ts'
import { offset, type TopicId } from '../../../src/base/id.ts'
import { type FileKind, filePath } from '../../../src/features/tables/core/table/layout.ts'
import {
  encodeManifestList,
  type ManifestSummary,
  summarizeManifest,
} from '../../../src/features/tables/core/table/manifest-list.ts'
import { encodeManifest, sumFiles } from '../../../src/features/tables/core/table/manifest.ts'
import { formatMetadata } from '../../../src/features/tables/core/table/metadata-json.ts'
import {
  committed,
  emptyTable,
  noFiles,
} from '../../../src/features/tables/core/table/table-metadata.ts'
import { type TablePolicy } from '../../../src/features/tables/core/table/table-policy.ts'
import { type EncodedTable, someTimeMs } from '../../property/tables/encoded-table.ts'

const partitioning = 'day'
const policy = {
  mode: 'schema',
  key: 'bytes',
  partitioning,
  retentionMs: -1,
  snapshotCount: 100,
} as TablePolicy

/** Commits each step, and returns the path of the last metadata file. */
export function writeTable(directory: string, steps: EncodedTable['steps']): string {
  for (const name of ['data', 'metadata']) mkdirSync(join(directory, name), { recursive: true })
  const location = `file://${directory}`
  const topic = { topic: 't', topicId: 'A'.repeat(22) as TopicId, epoch: 0 }
  const identity = {
    ...topic,
    version: 1,
    uuid: randomUUID(),
    location,
    isDeleted: false,
    updatedAtMs: someTimeMs,
  }
  let metadata = emptyTable(identity, policy)
  const put = (kind: FileKind, bytes: Uint8Array): string => {
    const path = filePath(kind, { version: metadata.version, random: Math.random(), bytes })
    writeFileSync(join(directory, path), bytes)
    return path
  }
  let path = put('metadata', utf8(formatMetadata(metadata)))
  const manifests: ManifestSummary[] = []
  for (const { schema, files } of steps) {
    const version = metadata.version + 1
    const entries = files.map(({ bytes, ...rest }) => {
      const file = {
        ...rest,
        path: put('data', bytes),
        partitioning,
        sizeBytes: bytes.length,
      } as const
      return { status: 'added', snapshotId: version, version, file } as const
    })
    const manifest = encodeManifest({ location, schema, partitioning }, entries)
    const stored = {
      path: put('manifest', manifest),
      sizeBytes: manifest.length,
      partitioning,
    } as const
    manifests.push(summarizeManifest({ ...stored, snapshotId: version, version }, entries))
    const manifestList = put(
      'manifest-list',
      encodeManifestList({ location, id: version, version }, manifests),
    )
    const added = sumFiles(entries.map(({ file }) => file))
    const from = metadata.positions.get(0)
    const to = { next: offset((from?.next ?? 0) + added.rowCount) }
    metadata = committed(
      { metadata, path, policy, wallMs: someTimeMs },
      {
        schema,
        advances: [{ partition: 0, from, to, skippedCount: 0 }],
        snapshot: { id: version, operation: 'append', manifestList, added, removed: noFiles },
      },
    )
    path = put('metadata', utf8(formatMetadata(metadata)))
  }
  return join(directory, path)
}
