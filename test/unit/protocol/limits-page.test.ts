/** The values in `docs/reference/limits.md` equal the constants that enforce them. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { decodedValueCountMax, shownBytesMax } from '../../../src/app/web/records/shown-record.ts'
import {
  idCountMax,
  adminEntryCountMax,
  protocolCountMax,
  repeatedEntryCountMax,
} from '../../../src/protocol/core/api/entry-limits.ts'
import {
  bytesPerItem,
  itemCountMaxOf,
  requestItemCountMax,
  stringBytesMax,
} from '../../../src/protocol/core/api/request-limits.ts'
import { itemLimitsOf } from '../../../src/config/memory-plan.ts'
import { embeddedItemCountMax } from '../../../src/log/coordinators/core/group/classic/embedded-items.ts'
import {
  columnCountMax,
  nestingDepthMax,
  valueCountMax,
} from '../../../src/features/schemas/core/rows/cells.ts'
import * as tableLimits from '../../../src/features/tables/core/rows/limits.ts'
import { headerCountMax } from '../../../src/protocol/core/record/batch-reader.ts'
import { inflatedBytesMax } from '../../../src/protocol/core/record/compression.ts'
import { batchCountMax } from '../../../src/protocol/core/record/batch-validator.ts'
import { frameBytesMax } from '../../../src/protocol/grpc/limits.ts'
import { jsonDepthMax } from '../../../src/protocol/http/request-body.ts'
import { requestBytesMax } from '../../../src/protocol/kafka/limits.ts'

const page = readFileSync('docs/reference/limits.md', 'utf8')
const mib = 1024 * 1024

test.each([
  ['gRPC message on a broker listener', Math.floor(frameBytesMax / mib)],
  ['| Kafka request ', requestBytesMax.withRecords / mib],
  ['one more item', bytesPerItem],
  ['Items in a request', requestItemCountMax],
  ['Items in a broker registration', itemCountMaxOf('RegisterBroker', requestItemCountMax)],
  ['Nesting of a JSON body', jsonDepthMax],
  ['in an administrative request', adminEntryCountMax],
  ['Group or transactional IDs', idCountMax],
  ['Repeated entries', repeatedEntryCountMax],
  ['Protocols that a classic', protocolCountMax],
  ['inside JoinGroup', embeddedItemCountMax],
  ['a name or configuration value', stringBytesMax],
  ['Record batch after decompression', inflatedBytesMax / mib],
  ['Batches for one partition', batchCountMax],
  ['Headers of a record', headerCountMax],
  ['decoded by its schema only if', decodedValueCountMax],
  ['Columns of a table', columnCountMax],
  ['Nesting of columns', nestingDepthMax],
  ['Record that becomes a row', tableLimits.recordBytesMax / mib],
  ['Value that is decoded to columns', tableLimits.decodedBytesMax / mib],
  ['Values in a row', valueCountMax],
  ['That is', itemLimitsOf(256 * mib).requestCountMax],
  ['A record with more than', shownBytesMax / mib],
])('the first number after "%s" is %d', (label, value) => {
  expect(page).toContain(label)
  expect(/\d[\d,]*/.exec(page.slice(page.indexOf(label)))?.[0].replaceAll(',', '')).toBe(
    String(value),
  )
})
