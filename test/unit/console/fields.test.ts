/** Tests how forms read durations, sizes and names, and how they word errors. */
import { expect, test } from 'vitest'
import { type Field, readValues, settingValue, withLabels } from '../../../src/console/fields.ts'
import { interval } from '../../../src/console/format.ts'

const fields: Readonly<Record<string, Field>> = {
  everyMs: { label: 'Interval', is: 'duration' },
  total: { label: 'Total partitions', apiName: 'partitions', is: 'number' },
  max: { label: 'Rate: attempts that start in any period', apiName: 'rateLimit.max' },
  name: { label: 'Subject', is: 'name' },
}

test.each([
  ['retention.ms', '1d', '86400000'],
  ['retention.ms', ' 2.5 h', '9000000'],
  ['retention.ms', '-1', '-1'],
  ['retention.bytes', '9223372036854775807', '9223372036854775807'],
  ['retention.bytes', '10 MiB', '10485760'],
  ['producer_byte_rate', '1gb', '1000000000'],
  ['cleanup.policy', '1d', '1d'],
])('%s reads %s as %s', (key, text, value) => {
  expect(settingValue(key, text)).toBe(value)
})

test.each([
  ['retention.ms', '1 MiB'],
  ['retention.ms', '1,5 h'],
  ['retention.ms', '0,500 h'],
  ['retention.ms', '0.1ms'],
  ['retention.ms', '1 constructor'],
  ['retention.bytes', '10m'],
  ['retention.bytes', '99999 TiB'],
])('%s rejects %s', (key, text) => {
  expect(() => settingValue(key, text)).toThrow(key)
})

test.each([0, 999, 1500, 1_234_567, 90_000, 366 * 86_400_000])(
  'a duration of %i ms is read as it is shown',
  (ms) => {
    expect(readValues(fields, { everyMs: interval(ms) })['everyMs']).toBe(String(ms))
  },
)

test.each([
  [{ everyMs: '7200' }, 'Interval must be a duration with a unit'],
  [{ total: '2x' }, 'Total partitions must be an integer'],
  [{ name: 'pay-value ' }, 'Subject starts or ends with a space'],
])('%j is rejected with the label of its field', (values, message) => {
  expect(() => readValues(fields, values)).toThrow(message)
})

test.each([
  ['everyMs must be an integer from 1000', 'Interval must be an integer from 1000'],
  ['partitions takes an integer', 'Total partitions takes an integer'],
  ['rateLimit.max is 0', 'Rate is 0'],
  [
    'The body.partitions is not an integer from 0 to 9. /api/v1/openapi.json describes this API.',
    'Total partitions is not an integer from 0 to 9.',
  ],
  ['records[0]: the value is no JSON', 'The value is no JSON'],
  ['The name has no partitions', 'The name has no partitions'],
])('the error “%s” is shown as “%s”', (message, shown) => {
  expect(withLabels(message, fields)).toBe(shown)
})
