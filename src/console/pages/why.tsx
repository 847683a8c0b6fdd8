/** The Events page: a timeline of recent events and their causes, for the cluster or for one resource. */
import { useSignal } from '@preact/signals'
import type { VNode } from 'preact'
import type { EndpointRequest } from '../../protocol/http/core/endpoints.ts'
import type { EventView } from '../../protocol/http/core/views.ts'
import {
  FilterInput,
  PageHeader,
  matchesFilter,
  Loaded,
  Note,
  Message,
  useDraft,
} from '../components/basics.tsx'
import { link, route } from '../route.ts'
import { useQuery } from '../use-query.ts'
import { escapeControls, localTime, zone } from '../format.ts'

type Subject = EndpointRequest<'GET /why'>

/** Events that match are highlighted as problems. These are whole phrases, because an event also contains names. */
const problemPattern =
  / was (fenced:|demoted \(|aborted$)|(: no leader| is out of sync| may be lost)$/

const subjectTypes = {
  topic: 'Topic',
  group: 'Group',
  broker: 'Broker',
  transaction: 'Transactional ID',
}

export function Why(): VNode {
  const { type, name = '' } = route.value.query
  const subject = (type === undefined ? {} : { type, name }) as Subject
  const details =
    type === undefined
      ? ['Cluster events, newest first']
      : [
          escapeControls(`Events of ${type} ${name}`),
          <a href={link(['why'])}>All cluster events</a>,
        ]
  return (
    <>
      <PageHeader title="Events" details={details}>
        <SubjectForm key={type} {...subject} />
      </PageHeader>
      <div class="toolbar">
        <FilterInput label="Find an event" />
      </div>
      <Timeline of={subject} />
    </>
  )
}

/** The timeline of the cluster covers only some topics and groups. */
function SubjectForm({ type = 'topic', name = '' }: Subject): VNode {
  const chosen = useSignal<string>(type in subjectTypes ? type : 'topic')
  const typed = useDraft(name)
  const show = (event: Event): void => {
    event.preventDefault()
    location.hash = link(
      ['why'],
      typed.value === '' ? {} : { type: chosen.value, name: typed.value },
    )
  }
  return (
    <form class="actions" onSubmit={show}>
      <select
        aria-label="Type of resource"
        value={chosen.value}
        onChange={({ currentTarget }) => (chosen.value = currentTarget.value)}
      >
        {Object.entries(subjectTypes).map(([value, label]) => (
          <option value={value}>{label}</option>
        ))}
      </select>
      <input aria-label="Name of resource" placeholder="Name or ID" spellcheck={false} {...typed} />
      <button type="submit">Show events</button>
    </form>
  )
}

export function Timeline({ of }: { readonly of: Subject }): VNode {
  const result = useQuery('GET /why', { input: of }, 10_000)
  const shownCount = useSignal(30)
  return (
    <Loaded result={result}>
      {({ events, leftOut }) => {
        const found = events.filter(({ what, why, type, name }) =>
          matchesFilter(what, why ?? '', `${type} ${name}`),
        )
        const runs = runsOf(found).toReversed()
        return (
          <>
            {leftOut.map((text) => (
              <Note tone="plain">
                <Message text={text} />
              </Note>
            ))}
            {found.length === 0 && (
              <p class="empty">
                {events.length > 0 ? 'No matching events.' : 'No events in the retained history.'}
              </p>
            )}
            <ol class="timeline">
              {runs.slice(0, shownCount.value).map((run, index) => (
                <Run
                  key={`${run[0].at} ${run[0].what}`}
                  run={run}
                  later={runs[index - 1]?.[0]}
                  hasSubject={of.type === undefined}
                />
              ))}
            </ol>
            {runs.length > shownCount.value && (
              <p>
                <button type="button" onClick={() => (shownCount.value += 200)}>
                  Show older events
                </button>
              </p>
            )}
          </>
        )
      }}
    </Loaded>
  )
}

type Events = [EventView, ...EventView[]]

/**
 * Merges simultaneous events into one entry: a broker failure is an event of every topic, and a new topic is an event
 * of every broker.
 */
function runsOf(events: readonly EventView[]): readonly Events[] {
  const runs = new Map<string, Events>()
  for (const [index, event] of events.entries()) {
    const key = event.type === 'broker' || event.type === 'topic' ? event.at : String(index)
    const run = runs.get(key)
    if (run === undefined) runs.set(key, [event])
    else run.push(event)
  }
  return [...runs.values()].flatMap((run): readonly Events[] => {
    if (run.length <= 3) return run.map((event) => [event])
    // Put the root cause first. It is neither a change in a broker's partition count nor a topic event that another
    // event caused.
    const cause =
      run.find(({ type, what, why }) =>
        type === 'broker' ? !/ (more|fewer) partition/.test(what) : why === null,
      ) ?? run[0]
    return [[cause, ...run.filter((event) => event !== cause)]]
  })
}

function Run(props: {
  readonly run: Events
  readonly later: EventView | undefined
  readonly hasSubject: boolean
}): VNode {
  const [first, ...others] = props.run
  const { at } = first
  const dayOf = (text: string): string =>
    `${localTime(Date.parse(text)).slice(0, 10)} ${zone(Date.parse(text))}`
  const isNewDay = props.later === undefined || dayOf(props.later.at) !== dayOf(at)
  const renderEvent = ({ what, why, type, name }: EventView): VNode => (
    <div>
      {props.hasSubject && (
        <a class="badge plain" href={link(['why'], { type, name })}>
          {type} {escapeControls(name)}
        </a>
      )}
      {escapeControls(what)}
      {why !== null && (
        <div class="dim">
          because <Message text={why} />
        </div>
      )}
    </div>
  )
  return (
    <li class={problemPattern.test(first.what) ? 'trouble' : undefined}>
      <time dateTime={at} title={at}>
        {localTime(Date.parse(at)).slice(11, 19)}
        {isNewDay && <span class="dim small">{dayOf(at)}</span>}
      </time>
      <div>
        {renderEvent(first)}
        {others.length > 0 && (
          <details>
            <summary>{others.length} more events at the same time</summary>
            {others.map(renderEvent)}
          </details>
        )}
      </div>
    </li>
  )
}
