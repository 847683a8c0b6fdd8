/** A schedule that runs on every Sunday of the year, at a local time that a daylight-saving change skips. */
import { textOf } from '../../../../src/base/bytes.ts'
import { present } from '../../../../src/base/assert.ts'
import { type Random } from '../../../../src/base/random.ts'
import { occurrenceHeaderNames } from '../../../../src/features/queues/core/api/schedules.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { dayMs } from './year-cluster.ts'

const name = 'weekly'
/** `gapEnd` is when the schedule runs on the day that lacks `time`. */
const timings = [
  { timeZone: 'Europe/Berlin', time: '02:30', gapEnd: '03:00' },
  { timeZone: 'Europe/London', time: '01:30', gapEnd: '02:00' },
  { timeZone: 'America/New_York', time: '02:30', gapEnd: '03:00' },
  { timeZone: 'Australia/Sydney', time: '02:00', gapEnd: '03:00' },
  { timeZone: 'Australia/Lord_Howe', time: '02:15', gapEnd: '02:30' },
] as const

export class WeeklySchedule {
  readonly #client: PortableClient
  readonly #timing: (typeof timings)[number]

  constructor(client: PortableClient, random: Random) {
    this.#client = client
    this.#timing = present(timings[random.below(timings.length)], 'a time zone')
  }

  async start(): Promise<void> {
    const { admin } = this.#client
    const { timeZone, time } = this.#timing
    await admin.createTopic(name, { partitions: 1, config: { 'retention.ms': '-1' } })
    const cron = `${time.split(':').map(Number).toReversed().join(' ')} * * SUN`
    await admin.schedules.upsert(name, name, { cron, timeZone, value: '' })
  }

  /** Removes the schedule and its topic. Each of `weekCount` consecutive Sundays must have had one record. */
  async finish(weekCount: number): Promise<readonly Violation[]> {
    const { timeZone, time, gapEnd } = this.#timing
    const format = new Intl.DateTimeFormat('sv', {
      timeZone,
      dateStyle: 'short',
      timeStyle: 'short',
    })
    const times = (await this.#removeAndRead()).map((atMs) => format.format(atMs))
    const days = times.map((local) => Date.parse(local.slice(0, 10)) / dayMs)
    const outOfStep = times.filter((_, at) => days[at] !== (days[0] ?? 0) + 7 * at).slice(0, 1)
    const moved = times.filter((local) => !local.endsWith(time))
    const isRight = outOfStep.length === 0 && times.length >= weekCount
    if (isRight && moved.length === 1 && moved[0]?.endsWith(gapEnd) === true) return []
    const unusual = [...outOfStep, ...moved].join(', ')
    const message = `${time} in ${timeZone} ran ${times.length} times in ${weekCount} weeks, also at ${unusual}`
    return [{ rule: 'schedule', message }]
  }

  async #removeAndRead(): Promise<readonly number[]> {
    const { admin } = this.#client
    await admin.schedules.remove(name, name)
    const times: number[] = []
    await using consumer = this.#client.consumer({ from: 'earliest' })
    for await (const { headers } of consumer.subscribe(name, { until: 'end' })) {
      const header = headers.find((each) => each.name === occurrenceHeaderNames.time)
      times.push(Number(textOf(present(header?.value, 'the time of an occurrence'))))
    }
    await admin.deleteTopic(name)
    return times
  }
}
