/** Tests that a table that an earlier release stored in format 1 is upgraded. */
import { expect, test } from 'vitest'
import { topicId } from '../../../../../src/base/id.ts'
import {
  formatMetadata,
  parseMetadata,
} from '../../../../../src/features/tables/core/table/metadata-json.ts'
import {
  committed,
  currentSchema,
  emptyTable,
  isOutdated,
} from '../../../../../src/features/tables/core/table/table-metadata.ts'
import { policyOf } from '../../../../../src/features/tables/core/table/table-policy.ts'
import { initialSchema, tombstoneColumn } from '../../../../../src/features/tables/core/schema.ts'
import { emptyImage } from '../../../../../src/cluster/metadata/core/image/empty.ts'

test('a table of format 1 gains format 2 and the tombstone column with its next commit', () => {
  const policy = policyOf(emptyImage)
  const identity = {
    topic: 't',
    topicId: topicId('A'.repeat(22)),
    epoch: 0,
    version: 1,
    uuid: '00000000-0000-4000-8000-000000000001',
    location: 'file:///t',
    isDeleted: false,
    updatedAtMs: 1,
  }
  const before = initialSchema(policy)
  const stored = formatMetadata({ ...emptyTable(identity, policy), format: 1, schemas: [before] })
  const base = { metadata: parseMetadata(stored), path: 'metadata/1.json', policy, wallMs: 2 }
  expect(isOutdated(base)).toBe(true)
  const metadata = committed(base, {})
  expect(metadata.format).toBe(2)
  expect(currentSchema(metadata).fields).toMatchObject([
    ...before.fields,
    { name: tombstoneColumn },
  ])
  expect(isOutdated({ ...base, metadata })).toBe(false)
})
