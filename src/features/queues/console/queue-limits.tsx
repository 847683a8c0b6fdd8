/** Shows and changes whether a share group is paused, and its limits. The pages of a group and of its jobs share it. */
import type { VNode } from 'preact'
import type { QueueLimitsView } from '../core/views/job-views.ts'
import { Loaded, Note } from '../../../console/components/basics.tsx'
import { ChangeButton, numberField } from '../../../console/components/change.tsx'
import { count, interval } from '../../../console/format.ts'
import { useQuery } from '../../../console/use-query.ts'

export function QueueLimits({ group }: { readonly group: string }): VNode {
  return (
    <Loaded result={useQuery('GET /groups/{group}/limits', { name: group })}>
      {(limits) => {
        const { isPaused, concurrency, rateLimit, keyConcurrency, keyRateLimit } = limits
        const verb = isPaused ? 'Resume' : 'Pause'
        const perKey =
          keyConcurrency === 1 && limits.keyOrdered ? '1, in order' : count(keyConcurrency)
        return (
          <>
            {isPaused && (
              <Note tone="warn">This queue is paused: its workers receive no jobs.</Note>
            )}
            <div class="sheet section-head limits">
              <ul class="facts" aria-label="Limits">
                <li>
                  Concurrency <b>{concurrency === null ? 'no limit' : count(concurrency)}</b>
                </li>
                <li>
                  Rate <b>{rateText(rateLimit)}</b>
                </li>
                <li>
                  Per key <b>{keyConcurrency === null ? 'no limit' : perKey}</b>
                </li>
                <li>
                  Rate per key <b>{rateText(keyRateLimit)}</b>
                </li>
              </ul>
              <span class="actions">
                <SetLimits group={group} limits={limits} />
                <ChangeButton
                  title={`${verb} queue`}
                  endpoint={isPaused ? 'POST /groups/{group}/resume' : 'POST /groups/{group}/pause'}
                  request={() => ({ name: group })}
                />
              </span>
            </div>
          </>
        )
      }}
    </Loaded>
  )
}

function rateText(rate: QueueLimitsView['rateLimit']): string {
  return rate === null ? 'no limit' : `${count(rate.max)} per ${interval(rate.intervalMs)}`
}

function SetLimits({
  group,
  limits,
}: {
  readonly group: string
  readonly limits: QueueLimitsView
}): VNode {
  const field = (label: string, value: number | null = null) =>
    ({ label, is: 'number', value: String(value ?? ''), hint: 'No limit' }) as const
  const numberOf = (text: string): number | null => numberField('value', text).value ?? null
  const rateOf = (maxText: string, intervalText: string): QueueLimitsView['rateLimit'] => {
    const max = numberOf(maxText)
    return max === null ? null : { max, intervalMs: numberOf(intervalText) ?? 1000 }
  }
  return (
    <ChangeButton
      title="Set limits"
      endpoint="PATCH /groups/{group}/limits"
      fields={{
        concurrency: field('Concurrency: jobs that all workers hold at once', limits.concurrency),
        max: field('Rate: attempts that start in any period', limits.rateLimit?.max),
        intervalMs: {
          label: 'Period in milliseconds',
          is: 'number',
          value: String(limits.rateLimit?.intervalMs ?? 1000),
          isShown: (values) => values['max'] !== '',
        },
        keyConcurrency: field(
          `Per key: jobs of one key at once${limits.keyOrdered ? '. 1 keeps their order' : ''}`,
          limits.keyConcurrency,
        ),
        keyMax: field('Attempts of one key that start in any period', limits.keyRateLimit?.max),
        keyIntervalMs: {
          label: 'Milliseconds in the period of a key',
          is: 'number',
          value: String(limits.keyRateLimit?.intervalMs ?? 1000),
          isShown: (values) => values['keyMax'] !== '',
        },
      }}
      request={(values) => {
        const keyRateLimit = rateOf(values.keyMax, values.keyIntervalMs)
        return {
          name: group,
          input: {
            concurrency: numberOf(values.concurrency),
            rateLimit: rateOf(values.max, values.intervalMs),
            keyConcurrency: numberOf(values.keyConcurrency),
            ...((keyRateLimit ?? limits.keyRateLimit) !== null && { keyRateLimit }),
          },
        }
      }}
    />
  )
}
