/** Renders the overview's banners. `banners.ts` decides which there are. */
import type { VNode } from 'preact'
import type { GroupRow } from '../../protocol/http/core/views.ts'
import { type Banner, bannersOf, type Health } from '../banners.ts'
import { counted } from '../format.ts'
import { StuckNote } from '../pages/groups.tsx'
import { link } from '../route.ts'
import { Message, Note, ResourceLink } from './basics.tsx'

const shownCountMax = 3
const tones = {
  outage: 'bad',
  finding: 'bad',
  stuck: 'bad',
  healthy: 'good',
  note: 'plain',
} as const

/** The page with the next step, by the name of a check. */
const nextSteps: Readonly<Record<string, readonly [page: string, label: string]>> = {
  clients: ['clients', 'View or limit clients'],
  replication: ['brokers', 'View repairs'],
  transactions: ['transactions', 'View open transactions'],
}

export function Banners(health: Health): VNode {
  const all = bannersOf(health)
  const hidden = all.filter(({ kind }) => kind === 'stuck').slice(shownCountMax)
  const diagnosisOf = ({ kind, groups: [first] }: Banner): GroupRow['stuck'] | undefined =>
    kind === 'stuck' ? health.groups.find(({ group }) => group === first)?.stuck : undefined
  return (
    <>
      {all
        .filter((banner) => !hidden.includes(banner))
        .map((banner) => {
          const stuck = diagnosisOf(banner)
          return stuck ? (
            <StuckNote group={banner.groups[0] ?? ''} stuck={stuck}>
              <StuckGroups names={banner.groups} />
            </StuckNote>
          ) : (
            <ClusterNote key={banner.kind} banner={banner} />
          )
        })}
      {hidden.length > 0 && (
        <p>
          <a href={link(['groups'])}>
            {counted(hidden.flatMap(({ groups }) => groups).length, 'more stuck group')}
          </a>
        </p>
      )}
    </>
  )
}

/** Only the most urgent detail is shown without a click, so that a phone's first screen has more than banners. */
function ClusterNote({ banner }: { readonly banner: Banner }): VNode {
  const { kind, check = '', message, details, groups, brokerIds } = banner
  const next = nextSteps[check]
  const [first] = kind === 'outage' || kind === 'finding' ? details : []
  const folded = first === undefined ? details : details.slice(1)
  return (
    <Note tone={tones[kind]}>
      <span class={kind === 'finding' || kind === 'note' ? undefined : 'headline'}>
        <Message text={message} />
      </span>
      {next !== undefined && (
        <>
          {' '}
          <a href={link([next[0]])}>{next[1]}</a>
        </>
      )}
      {brokerIds.slice(0, shownCountMax).map((id) => (
        <>
          {' '}
          <a href={link(['brokers', String(id), 'why'])}>View the events of broker {id}</a>
        </>
      ))}
      {first !== undefined && (
        <div>
          <Message text={first} />
        </div>
      )}
      {groups.length > 0 && (
        <div>
          <StuckGroups names={groups} />
        </div>
      )}
      {folded.length > 0 && (
        <details>
          <summary>
            {kind === 'healthy'
              ? `${counted(folded.length, 'check')} passed`
              : counted(folded.length, 'related finding')}
          </summary>
          <ul>
            {folded.map((text) => (
              <li>
                <Message text={text} />
              </li>
            ))}
          </ul>
        </details>
      )}
    </Note>
  )
}

function StuckGroups({ names }: { readonly names: readonly string[] }): VNode {
  return (
    <>
      {names.slice(0, shownCountMax).map((name, index) => (
        <>
          {index > 0 && ', '}
          <ResourceLink to="groups" name={name} />
        </>
      ))}
      {names.length > shownCountMax && ` and ${names.length - shownCountMax} more`}
      {names.length === 1 ? ' is stuck.' : ' are stuck.'}
    </>
  )
}
