/** Shows and changes whether a share group is paused, and its limits. The pages of a group and of its jobs share it. */
import type { VNode } from 'preact'
import type { QueueLimitsView } from '../core/views/job-views.ts'
import { Loaded, Note } from '../../../console/components/basics.tsx'
import { ChangeButton } from '../../../console/components/change.tsx'
import type { Field } from '../../../console/fields.ts'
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
  const field = (label: string, apiName: string, value: number | null = null) =>
    ({ label, apiName, is: 'number', value: String(value ?? ''), hint: 'No limit' }) as const
  const period = (
    label: string,
    apiName: 'rateLimit' | 'keyRateLimit',
    maxName: string,
  ): Field => ({
    label,
    apiName: `${apiName}.intervalMs`,
    is: 'duration',
    value: interval(limits[apiName]?.intervalMs ?? 1000),
    isShown: (values) => values[maxName] !== '',
    isNeeded: (values) => values[maxName] !== '',
  })
  const numberOf = (text: string): number | null => (text === '' ? null : Number(text))
  const rateOf = (max: string, intervalMs: string): QueueLimitsView['rateLimit'] =>
    max === '' ? null : { max: Number(max), intervalMs: Number(intervalMs) }
  return (
    <ChangeButton
      title="Set limits"
      endpoint="PATCH /groups/{group}/limits"
      fields={{
        concurrency: field(
          'Concurrency: jobs that all workers hold at once',
          'concurrency',
          limits.concurrency,
        ),
        max: field(
          'Rate: attempts that start in any period',
          'rateLimit.max',
          limits.rateLimit?.max,
        ),
        period: period('Period: such as 1s or 10min', 'rateLimit', 'max'),
        keyConcurrency: field(
          `Per key: jobs of one key at once${limits.keyOrdered ? '. 1 keeps their order' : ''}`,
          'keyConcurrency',
          limits.keyConcurrency,
        ),
        keyMax: field(
          'Attempts per key: those that start in any period',
          'keyRateLimit.max',
          limits.keyRateLimit?.max,
        ),
        keyPeriod: period('Period per key', 'keyRateLimit', 'keyMax'),
      }}
      request={(
        { concurrency, max, period: every, keyConcurrency, keyMax, keyPeriod },
        isEdited,
      ) => ({
        name: group,
        input: {
          ...(isEdited('concurrency') && { concurrency: numberOf(concurrency) }),
          ...((isEdited('max') || isEdited('period')) && { rateLimit: rateOf(max, every) }),
          ...(isEdited('keyConcurrency') && { keyConcurrency: numberOf(keyConcurrency) }),
          ...((isEdited('keyMax') || isEdited('keyPeriod')) && {
            keyRateLimit: rateOf(keyMax, keyPeriod),
          }),
        },
      })}
    />
  )
}
