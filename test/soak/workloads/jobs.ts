/** A queue whose jobs succeed, are retried, delayed, cancelled or dead-lettered, and two schedules. */
import { RetryAfterError } from '../../../src/app/sdk/index.ts'
import { present } from '../../../src/base/assert.ts'
import { textOf } from '../../../src/base/bytes.ts'
import { type JobKind, JobLedger } from '../checkers/job-ledger.ts'
import { Progression } from '../checkers/progression.ts'
import { newClient, type Soak, type Workload } from '../soak.ts'
import { follow, outcomeOf, textTopic, writerOptions } from './ledger-topic.ts'

const [jobs, dead] = [textTopic('jobs'), textTopic('jobs.dead')]
const group = 'workers'
/** A backoff of more than a minute goes through the retry topic. */
const longBackoffMs = 61_000
const kindsInTurn: readonly JobKind[] = ['flaky', 'delayed', 'poison', 'delayed', 'cancelled']

class PoisonError extends Error {}

export const queues: Workload = async (soak) => {
  const { findings, worker } = soak
  await Promise.all([soak.createTopic(jobs.name, 2), soak.createTopic(dead.name, 1)])
  soak.groups.push(group)
  const ledger = findings.watch(new JobLedger(findings.violate))
  const producer = worker.producer(writerOptions)
  const cancelled = findings.activity('jobs cancelled')
  const send = async (kind: JobKind, delayMs?: number): Promise<void> => {
    const value = ledger.add(kind, delayMs)
    const sent = await producer
      .send(jobs, { key: value, value, delayMs })
      .catch((cause: unknown) => {
        ledger.settle(value, outcomeOf(cause))
        throw cause
      })
    ledger.settle(value, 'acknowledged')
    if (kind !== 'cancelled') return
    const isCancelled = await worker.admin.scheduled
      .cancel(present(sent.scheduleId, 'a schedule ID'))
      .catch((cause: unknown) => {
        if (outcomeOf(cause) === 'unknown') ledger.cancel(value, { isCertain: false })
        throw cause
      })
    if (!isCancelled) return // The job must then run.
    ledger.cancel(value, { isCertain: true })
    cancelled()
  }
  const hasSlowJobs = soak.durationMs > longBackoffMs
  let round = 0
  soak.writer('jobs', 2000, async (random) => {
    const kind = present(kindsInTurn[round % kindsInTurn.length], 'a kind of job')
    const isInTime = round === 0 || findings.elapsedMs() + 1.5 * longBackoffMs < soak.durationMs
    const sendsSlowJob = hasSlowJobs && isInTime && round % 20 === 0
    round += 1
    const delaysMs: Partial<Record<JobKind, number>> = {
      delayed: 500 + random.below(5000),
      cancelled: 10_000,
    }
    await Promise.all([
      send('plain'),
      send(sendsSlowJob ? 'slow' : 'plain'),
      send(kind, delaysMs[kind]),
    ])
  })
  follow(soak, dead, ({ value }) => {
    ledger.end(value, 'dead')
  })
  runWorkers(soak, ledger, ['plain', 'flaky', 'delayed', ...(hasSlowJobs ? ['slow'] : [])])
}

function runWorkers(soak: Soak, ledger: JobLedger, kinds: readonly string[]): void {
  // No slow job is sent in overtime, so they may pause. The ledger reports each one that is overdue.
  const completed = new Map(
    kinds.map((kind) => [
      kind,
      soak.findings.activity(`${kind} jobs completed`, kind === 'slow' ? Infinity : undefined),
    ]),
  )
  const work = async (signal: AbortSignal): Promise<void> => {
    await using client = newClient(soak.cluster, 'worker')
    await client.queue(jobs, { group }).run(
      ({ value, id }, { attempt }) => {
        ledger.attempt(value, id)
        const [kind = ''] = value.split(' ')
        if (kind === 'poison') throw new PoisonError('this job always fails')
        if (kind === 'flaky' && attempt === 1) throw new Error('the first attempt fails')
        if (kind === 'slow' && attempt === 1) throw new RetryAfterError(longBackoffMs)
        ledger.end(value, 'completed')
        completed.get(kind)?.()
      },
      {
        signal,
        concurrency: 8,
        deadLetter: dead.name,
        // Faults use attempts too, and must not dead-letter a job.
        retry: {
          attempts: 1000,
          backoff: { initialMs: 200, maxMs: 1000 },
          when: (error) => !(error instanceof PoisonError),
        },
      },
    )
  }
  // One worker stays for the whole run.
  soak.reader('queue worker 1', work)
  soak.reader('queue worker 2', work, Math.max(30_000, soak.scaled(120_000)))
}

/** Each occurrence must produce exactly one record, in order. */
export const schedules: Workload = async (soak) => {
  const ticks = textTopic('ticks')
  await soak.createTopic(ticks.name, 1)
  const progressions = new Map<string, Progression>()
  const counters = new Map<string, () => void>()
  for (const [name, step, timing] of [
    ['interval', 3000, { everyMs: 3000 }],
    ['cron', 5000, { cron: '*/5 * * * * *' }],
  ] as const) {
    progressions.set(name, new Progression(`the schedule ${name}`, { step }, soak.findings.violate))
    counters.set(name, soak.findings.activity(`occurrences of the ${name} schedule`))
    await soak.retry(`the schedule ${name} is created`, async () =>
      soak.worker.admin.schedules.upsert(ticks, name, { ...timing, value: name }),
    )
  }
  follow(soak, ticks, (record) => {
    const progression = present(progressions.get(record.value), 'the name of a schedule')
    const time = record.headers.find(({ name }) => name === 'sluice-schedule-time')?.value
    progression.see(Number(textOf(present(time, 'the time of an occurrence'))))
    counters.get(record.value)?.()
  })
}
