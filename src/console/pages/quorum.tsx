/** The Quorum page: the leader, the lag of each replica, past elections, and a metadata browser. */
import { useSignal } from '@preact/signals'
import type { VNode } from 'preact'
import type { QuorumView } from '../../protocol/http/core/views.ts'
import { node } from '../api.ts'
import { Badge, PageHeader, Loaded, Note, Section } from '../components/basics.tsx'
import { type Column, Table } from '../components/table.tsx'
import { useQuery } from '../use-query.ts'
import { count, counted, duration, escapeControls, offset } from '../format.ts'
import { Timeline } from './why.tsx'

/** A healthy replica fetches several times within this interval, so a larger lag is flagged. */
const lagMsMax = 3000
const childCountMax = 200

export function Quorum(): VNode {
  const result = useQuery('GET /quorum')
  const loaded = result.value
  const { roles = [], brokerHosts = [], nodeId } = node.value ?? {}
  const details = loaded && [
    `epoch ${count(loaded.epoch)}`,
    `${counted(loaded.highWatermark, 'record')} committed`,
    loaded.snapshot === null
      ? loaded.logStartOffset === null
        ? 'snapshot unknown'
        : 'no snapshot'
      : `snapshot up to ${offset(loaded.snapshot.endOffset)}`,
    <>
      cluster <span class="mono">{loaded.clusterId}</span>
    </>,
  ]
  return (
    <>
      <PageHeader title="Quorum" details={details} />
      <Loaded result={result}>{(quorum) => <Replicas quorum={quorum} />}</Loaded>
      {roles.includes('broker') ? (
        <div class="beside">
          <Section title="Elections">
            <Timeline of={{ type: 'controller' }} />
          </Section>
          <Section title="Metadata">
            <div class="table tree">
              <Branch path="/" />
            </div>
          </Section>
        </div>
      ) : (
        <Note tone="plain">
          Node {nodeId} is a controller-only node. For topics and groups, open the console of any
          broker at its <code>http.listener</code>
          {brokerHosts.length > 0
            ? `. Brokers run on ${brokerHosts.join(', ')}.`
            : '. No broker is available.'}
        </Note>
      )}
    </>
  )
}

function Replicas({
  quorum: { leaderId, voters, observers },
}: {
  readonly quorum: QuorumView
}): VNode {
  if (voters.length === 0)
    return leaderId === null || node.value?.roles.includes('broker') === true ? (
      <Note tone="bad">
        <b>No quorum leader is responding.</b> Metadata cannot change and partitions cannot fail
        over. Start a majority of the controllers.
      </Note>
    ) : (
      <Note tone="good">
        <b>Node {leaderId} is the leader.</b> Only the leader reports voter lag.
      </Note>
    )
  const upCount = voters.filter(
    ({ lagMs, logEndOffset }) => logEndOffset !== null && lagMs < lagMsMax,
  ).length
  const spareCount = upCount - Math.floor(voters.length / 2) - 1
  const rows = [
    ...voters.map((one) => ({ ...one, role: one.id === leaderId ? 'leader' : 'voter' })),
    ...observers.map((one) => ({ ...one, role: 'observer' })),
  ]
  return (
    <>
      <Note tone={upCount < voters.length ? 'warn' : 'good'}>
        <b>Node {leaderId} is the leader.</b> {upCount} of {counted(voters.length, 'voter')} up to
        date: {spareCount > 0 ? `${spareCount} may fail.` : 'one more failure stops the quorum.'}
      </Note>
      <Section title="Metadata log replicas">
        <Table label="Replicas" rows={rows} empty="" columns={replicaColumns} />
      </Section>
    </>
  )
}

const replicaColumns: readonly Column<QuorumView['voters'][number] & { readonly role: string }>[] =
  [
    { head: 'Node', cell: ({ id }) => `Node ${id}` },
    {
      head: 'Role',
      cell: ({ role, lagMs }) => (
        <>
          <Badge tone={role === 'leader' ? 'good' : 'plain'}>{role}</Badge>
          {lagMs >= lagMsMax && <Badge tone="bad">lagging for {duration(lagMs)}</Badge>}
        </>
      ),
    },
    {
      head: 'Log end offset',
      is: 'number',
      cell: ({ logEndOffset }) => logEndOffset ?? 'unknown',
    },
    {
      head: 'Lag',
      is: 'number',
      cell: ({ lag, logEndOffset }) => (logEndOffset === null ? 'unknown' : counted(lag, 'record')),
    },
    {
      head: 'Last fetch',
      is: 'number extra',
      cell: ({ role, logEndOffset, lastFetchMs }) =>
        role === 'leader'
          ? '–'
          : logEndOffset === null
            ? 'not from this leader'
            : `${duration(lastFetchMs)} ago`,
    },
    {
      head: 'Directory ID',
      is: 'extra',
      cell: ({ directoryId }) => <span class="mono dim">{directoryId}</span>,
    },
  ]

/** One node of the metadata tree. Its children are fetched when they are expanded. */
function Branch({ path }: { readonly path: string }): VNode {
  const result = useQuery('GET /metadata', { input: { path } }, 10_000)
  const shownCount = useSignal(childCountMax)
  return (
    <Loaded result={result}>
      {({ value, children }) => (
        <>
          {children.length === 0 && Object.keys(value ?? {}).length === 0 && (
            <i class="dim">empty</i>
          )}
          <dl>
            {Object.entries(value ?? {}).map(([key, field]) => (
              <>
                <dt>{escapeControls(key)}</dt>
                <dd>{escapeControls(typeof field === 'string' ? field : JSON.stringify(field))}</dd>
              </>
            ))}
          </dl>
          {children.slice(0, shownCount.value).map((name) => (
            <Directory key={name} name={name} path={`${path}${name.replace(/\/?$/, '/')}`} />
          ))}
          {children.length > shownCount.value && (
            <button type="button" onClick={() => (shownCount.value += 1000)}>
              Show more
            </button>
          )}
        </>
      )}
    </Loaded>
  )
}

function Directory({ name, path }: { readonly name: string; readonly path: string }): VNode {
  const isOpen = useSignal(false)
  return (
    <details onToggle={({ currentTarget }) => (isOpen.value = currentTarget.open)}>
      <summary>{escapeControls(name)}</summary>
      <div>{isOpen.value && <Branch path={path} />}</div>
    </details>
  )
}
