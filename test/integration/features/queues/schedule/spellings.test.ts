/**
 * Tests the time zones and cron expressions that systems read differently. Each is used with its one meaning, or
 * gets an error that says what to write. A schedule that an earlier release stored keeps its meaning.
 */
import { expect, test } from 'vitest'
import { offset, partitionIndex } from '../../../../../src/base/id.ts'
import { settingsWith } from '../../../../golden/controller/controller-harness.ts'
import { encodeEntry } from '../../../../../src/features/queues/core/schedule/entry.ts'
import { Round } from '../../../../../src/features/queues/core/schedule/round.ts'
import { decideScheduleChange } from '../../../../../src/features/queues/core/schedule/repeating/schedule-change.ts'
import { Schedule } from '../../../../../src/features/queues/core/schedule/schedule.ts'
import { EntryValidator } from '../../../../../src/features/queues/core/schedule/entry-validator.ts'
import { withRepeat } from '../../../../../src/features/queues/core/schedule/repeating/repeating.ts'
import { occurrenceAfter } from '../../../../../src/features/queues/core/schedule/repeating/timing.ts'
import { type SluiceError } from '../../../../../src/client/errors.ts'
import { onSchedule } from './schedule-fixture.ts'

/** A Thursday in northern summer. */
const fromMs = Date.parse('2027-07-01T00:00Z')

const abbreviation = /is an abbreviation.*IANA name/
const unknown = /is unknown: use an IANA name.*ISO 8601 offset/
const invalid = /is invalid .*write minute, hour/

/** The UTC time of 09:00 on that day, or the advice in the error. */
// prettier-ignore
const zones: Readonly<Record<string, string | RegExp>> = {
  UTC: '09:00', utc: '09:00', GMT: '09:00', 'Etc/UTC': '09:00', 'Etc/GMT+0': '09:00', UCT: '09:00',
  'Europe/London': '08:00', 'europe/london': '08:00', GB: '08:00', 'Asia/Kolkata': '03:30', 'Asia/Calcutta': '03:30',
  'US/Eastern': '13:00', EST5EDT: '13:00', Egypt: '06:00', '+02:00': '07:00', '-0530': '14:30',
  'Etc/GMT+5': '14:00', 'etc/gmt-3': '06:00',
  HST: '19:00', CET: '07:00', EET: '06:00', WET: '08:00', JST: '00:00',
  BST: abbreviation, bst: abbreviation, IST: abbreviation, CST: abbreviation, AST: abbreviation, PST: abbreviation,
  EST: abbreviation, MST: abbreviation, EDT: unknown, CEST: unknown, PT: unknown,
  'Etc/UTC+5': unknown, 'GMT+1': unknown, 'UTC+5:30': unknown, 'GMT-0800': unknown,
  'New York': unknown, 'Europe/London ': unknown, 'SystemV/EST5EDT': unknown, local: unknown,
}

/** The next two occurrences in UTC, or the advice in the error. */
// prettier-ignore
const expressions: Readonly<Record<string, string | RegExp>> = {
  '0 12 * * *': '01 12:00, 02 12:00', '0 12 * * * *': '01 00:12, 01 01:12', '0 0 12 * * ?': '01 12:00, 02 12:00',
  '0 12 ? * MON': '05 12:00, 12 12:00', '0 0 12 ? * mon': '05 12:00, 12 12:00', '0 0 12 ? * FRI#2': '09 12:00, 13 12:00',
  '0 0 * * 0': '04 00:00, 11 00:00', '0 0 * * 7': '04 00:00, 11 00:00', '0 0 * * 1': '05 00:00, 12 00:00',
  '0 0 0 * * 1': '05 00:00, 12 00:00', '0 0 * * SAT-SUN': '03 00:00, 04 00:00', '@weekly': '04 00:00, 11 00:00',
  '0 0 3 * MON': '03 00:00, 05 00:00', '0 0 1-7 * +MON': '05 00:00, 02 00:00', '0 0 */2 * *': '03 00:00, 05 00:00',
  '*/45 * * * *': '01 00:45, 01 01:00', '0 0 * * 5L': '30 00:00, 27 00:00',
  '0 12 * * ?': '01 12:00, 02 12:00', '5-59/15 * * * *': '01 00:05, 01 00:20',
  '0 0 */2 * +MON': '05 00:00, 19 00:00', '0 0 1-31/2 * MON': '03 00:00, 05 00:00',
  '0 12 * * ? *': /remove the year/, '0 9 ? * MON-FRI *': /remove the year/, '0 9 ? * 2-6 *': /remove the year/,
  '0 12 1 1 * 2030': invalid, '0 0 12 * * ? *': invalid, '0 0 12 ? * 2 2030': invalid,
  '0 0 12 ? * 2': /name the weekday/, '0 0 12 ? * 6#3': /name the weekday/, '0 0 12 ? * 6L': /name the weekday/,
  '? ? * * *': /write \* or a number/, '0/15 * * * *': invalid, '5/15 * * * *': invalid, '0 0 0 1/16 * ?': invalid,
  '0 0 */2 * MON': /put \+ before/, '0 0 1-7 * */7': /put \+ before/, '0 0 *,5 * MON': /put \+ before/,
  'CRON_TZ=Asia/Tokyo 0 9 * * *': invalid, '@every 5m': invalid, 'rate(5 minutes)': invalid, '@reboot': invalid,
  'cron(0 12 * * ? *)': /remove the year/, 'H * * * *': invalid, '0 22-2 * * *': invalid, '0 0 * * FRI-MON': invalid,
  '*/90 * * * *': invalid,
}

function occurrences(cron: string, timeZone: string, count: number): readonly string[] {
  let atMs = fromMs
  return Array.from({ length: count }, () => {
    const next = occurrenceAfter({ type: 'cron', cron, timeZone }, atMs)
    atMs = next.ok ? next.value : NaN
    return new Date(atMs).toISOString().slice(8, 16).replace('T', ' ')
  })
}

test('each spelling has one meaning, or gets an error that says what to write', async () => {
  await onSchedule(1, async ({ client: { admin } }) => {
    const problemOf = async (timing: object): Promise<string | undefined> =>
      admin.schedules
        .upsert('jobs', 'a', { cron: '0 9 * * *', value: 'x', ...timing }, { validateOnly: true })
        .then(
          () => undefined,
          (error: unknown) => `${(error as SluiceError).code} ${(error as SluiceError).message}`,
        )
    const tables = [
      ['timeZone', zones, (zone: string) => occurrences('0 9 * * *', zone, 1).join().slice(3)],
      ['cron', expressions, (cron: string) => occurrences(cron, 'UTC', 2).join(', ')],
    ] as const
    for (const [option, table, meaningOf] of tables)
      for (const [spelling, expected] of Object.entries(table)) {
        const problem = await problemOf({ [option]: spelling })
        if (typeof expected === 'string') {
          expect.soft([problem, meaningOf(spelling)], spelling).toEqual([undefined, expected])
          continue
        }
        expect.soft(problem ?? '', spelling).toMatch(new RegExp(`^INVALID_ARGUMENT ${option} `))
        expect.soft(problem ?? '', spelling).toMatch(expected)
      }
    // Every abbreviation that this ICU resolves, and every zone that it lists.
    const letters = Array.from({ length: 26 }, (_, at) => String.fromCharCode(65 + at))
    const known = letters
      .flatMap((one) => letters.map((two) => `${one}${two}T`))
      .filter(
        (zone) => occurrenceAfter({ type: 'cron', cron: '@daily', timeZone: zone }, fromMs).ok,
      )
    const rejected: string[] = []
    for (const timeZone of known)
      if ((await problemOf({ timeZone })) !== undefined) rejected.push(timeZone)
    expect(known.length).toBeGreaterThan(30)
    expect(rejected.join(' ')).toBe('ACT AET ART AST BST CST ECT EST IST MST NST PST SST')
  })
})

test.each([
  ['0 9 * * *', 'BST', 'Asia/Dhaka', '2027-07-01T03:00Z'],
  ['0 9 * * *', 'EST', 'EST', '2027-07-01T14:00Z'],
  ['0 9 * * *', 'Etc/GMT+5', 'Etc/GMT+5', '2027-07-01T14:00Z'],
  ['0 9 * * *', 'europe/london', 'Europe/London', '2027-07-01T08:00Z'],
  ['0 12 * * ? *', 'UTC', 'UTC', '2027-07-01T00:12Z'],
  ['0 0 */2 * MON', 'UTC', 'UTC', '2027-07-03T00:00Z'],
])('a stored schedule with %s in %s is shown in %s and keeps its meaning', async (...row) => {
  const [cron, timeZone, shown, next] = row
  await onSchedule(1, async ({ cluster, sleep }) => {
    await sleep(100)
    const image = cluster.nodes.map((node) => cluster.partsOf(node)?.metadata.current())[0]
    const topicId = image?.topicIds.get('jobs')
    if (image === undefined || topicId === undefined) throw new Error('no metadata')
    const caller = { principal: 'User:ann', peer: '' }
    const timing = { type: 'cron', cron, timeZone } as const
    const record = { timestampMs: -1, key: undefined, value: undefined, headers: [] }
    const target = { topic: 'jobs', topicId, partition: partitionIndex(0), name: 'a' }
    const stored = withRepeat(
      { kind: 'repeat', dueMs: 0, reason: '', ...target, ...caller, ...record },
      { timing, catchUpMs: 366 * 86_400_000, nextAtMs: Date.parse(next), lastAtMs: undefined },
    )
    const validator = new EntryValidator({
      image,
      nodeConfig: { nodeId: 1, settings: settingsWith({}) },
      authorizer: undefined,
    })
    const now = { elapsedMs: 0, timeOfDayMs: fromMs, acceptedMs: fromMs }
    const round = new Round(new Schedule(), validator, now, {
      idOf: () => offset(1),
      read: () => encodeEntry(stored),
    })
    const request = {
      partition: partitionIndex(0),
      topic: 'jobs',
      schedule: 'a',
      metadataOffset: 0,
      validateOnly: false,
    }
    const change = (action: 'upsert' | 'pause' | 'resume', zone = timeZone) =>
      decideScheduleChange(
        round,
        { ...request, action, definition: { cron, timeZone: zone, headers: [] } },
        caller,
      )
    const description = { cron, timeZone: shown, nextAtMs: Date.parse(next) }
    for (const zone of [timeZone, shown])
      expect(change('upsert', zone)).toMatchObject({ value: { outcome: 'unchanged', description } })
    expect(change('pause')).toMatchObject({ value: { description: { isPaused: true } } })
    expect(change('resume')).toMatchObject({ value: { outcome: 'updated', description } })
  })
})

test('a replacement with delayMs 0 delivers a debounced record at once', async () => {
  await onSchedule(1, async ({ client, producer, sleep, values }) => {
    const record = { deduplicationId: 'a', ifPending: 'replace' } as const
    await producer.send('jobs', { ...record, value: 'later', delayMs: 3_600_000 })
    await producer.send('jobs', { ...record, value: 'now', delayMs: 0 })
    await sleep(2000)
    expect(await client.admin.scheduled.list('jobs')).toEqual([])
    expect(values()).toEqual(['now'])
  })
})
