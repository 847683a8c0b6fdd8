/** Tests parsing of the timestamps and log positions that users type. */
import { expect, test } from 'vitest'
import { parseTime } from '../../../../src/app/operations/times.ts'
import { parsePosition } from '../../../../src/app/operations/positions.ts'

test('a timestamp without a zone is UTC, with or without a time of day', () => {
  const instants = {
    '2026-11-23': '2026-11-23T00:00:00.000Z',
    '2026-11-23T08:00': '2026-11-23T08:00:00.000Z',
    '2026-11-23 08:00:01': '2026-11-23T08:00:01.000Z',
    '2026-11-23T08:00:00.5Z': '2026-11-23T08:00:00.500Z',
    '2026-11-23T08:00:00+01:00': '2026-11-23T07:00:00.000Z',
    '2026-11-23T08:00-0330': '2026-11-23T11:30:00.000Z',
    '@1797638400000': '2026-12-19T00:00:00.000Z',
  }
  for (const [text, instant] of Object.entries(instants))
    expect(new Date(parseTime(text) ?? NaN).toISOString()).toBe(instant)
})

test('a nonexistent date or time is rejected, not rolled over', () => {
  const invalid = ['2026-02-31', '2026-02-29', '2026-13-01', '2026-01-01T24:00', '2026-01-01T08:60']
  for (const text of [
    ...invalid,
    '2026-01-01T08:00+99:00',
    '2026-1-1',
    '26-01-01',
    'soon',
    '@',
    '',
  ])
    expect(() => parsePosition(text, '--before')).toThrow('--before takes')
  expect(parsePosition('2028-02-29', '--before')).toEqual({ timestampMs: Date.UTC(2028, 1, 29) })
})

test('a position is an offset, either end of the log, or N records before the end', () => {
  const positionsOf = (...texts: string[]) => texts.map((text) => parsePosition(text, '--from'))
  expect(positionsOf('7', '-10')).toEqual([7, { beforeEnd: 10 }])
  expect(positionsOf('earliest', 'beginning')).toEqual(['earliest', 'earliest'])
  expect(positionsOf('latest', 'end')).toEqual(['latest', 'latest'])
})
