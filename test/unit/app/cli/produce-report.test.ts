/** Tests how `sluice produce` reports failed records. */
import { expect, test } from 'vitest'
import { ProduceReport } from '../../../../src/app/cli/records/produce-report.ts'
import { SluiceError } from '../../../../src/client/errors.ts'

test('each error code gets a separate sentence', () => {
  const report = new ProduceReport()
  for (const code of ['STORAGE_FULL', 'MESSAGE_TOO_LARGE'] as const) {
    report.sent()
    report.failed(new SluiceError(code, `see (${code})`), { line: 1, latencyMs: 1 })
  }
  expect(report.failure()?.message).toBe(
    '1 failed with STORAGE_FULL, the first in line 1: See (STORAGE_FULL). ' +
      '1 failed with MESSAGE_TOO_LARGE, the first in line 1: See (MESSAGE_TOO_LARGE).',
  )
})
