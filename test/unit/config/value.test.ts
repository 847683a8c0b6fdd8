/** Tests the parsing of single setting values, and the suggestions for misspelled keys. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { nearestWord } from '../../../src/base/nearest.ts'
import { settings } from '../../../src/config/settings.ts'
import { isSettingKey } from '../../../src/config/settings/topic-settings.ts'
import { parseSettingValue, printSettingValue } from '../../../src/config/value.ts'

test('every default is valid for its own declaration', () => {
  for (const key of Object.keys(settings).filter(isSettingKey)) {
    const setting = settings[key]
    const parsed = parseSettingValue(setting, printSettingValue(setting.default))
    expect(parsed, key).toEqual({ ok: true, value: setting.default })
  }
})

test('an invalid value is rejected with a description of the valid values', () => {
  const expected = (key: keyof typeof settings, text: string): string => {
    const parsed = parseSettingValue(settings[key], text)
    return parsed.ok ? 'accepted' : parsed.expected
  }
  expect(expected('num.partitions', '0')).toBe('an integer from 1 to 100000')
  expect(expected('log.roll.ms', '0')).toBe('an integer of at least 1')
  expect(expected('num.partitions', '1e3')).toBe('an integer from 1 to 100000')
  expect(expected('log.flush', 'never')).toBe('one of ack, interval')
  expect(expected('auto.create.topics.enable', 'yes')).toBe('true or false')
  expect(expected('leader.imbalance.per.broker.percentage', '101')).toBe('a number from 0 to 100')
  expect(expected('num.partitions', ' 7 ')).toBe('accepted')
})

test('lists are split at commas and trimmed', () => {
  expect(parseSettingValue(settings['ssl.cipher.suites'], 'a, b')).toEqual({
    ok: true,
    value: ['a', 'b'],
  })
  expect(parseSettingValue(settings['ssl.cipher.suites'], '')).toEqual({ ok: true, value: [] })
})

test('any list survives a round trip, regardless of whitespace around its commas', async () => {
  const unit = fc.oneof(
    fc.constantFrom(' ', ';', ':', '=', '\\', '#', '[', ']'),
    fc.string({ unit: 'grapheme', maxLength: 1 }),
  )
  // Kafka's lists cannot escape a comma. Sluice also strips or rejects quotes at the ends of an item.
  const item = fc
    .string({ unit, minLength: 1 })
    .map((text) => text.trim())
    .filter((text) => text !== '' && !/,|^["'“”‘’`]|["“”`]$/.test(text))
  await fc.assert(
    fc.property(fc.array(item), fc.constantFrom(',', ', ', ' ,\t'), (value, comma) => {
      for (const text of [printSettingValue(value), value.join(comma)])
        expect(parseSettingValue(settings['ssl.cipher.suites'], text)).toEqual({ ok: true, value })
    }),
  )
})

test('the nearest word is the one with the fewest edits', () => {
  const words = ['retention.ms', 'retention.bytes', 'segment.bytes']
  expect(nearestWord('retentionms', words)).toBe('retention.ms')
  expect(nearestWord('segment.byte', words)).toBe('segment.bytes')
  expect(nearestWord('x', [])).toBeUndefined()
})
