/** What queues and schedules add to the console. */
import type { ConsoleFeature } from '../../console/console-feature.ts'
import type { VNode } from 'preact'
import { Jobs } from './console/jobs.tsx'
import { Queues, JobLinks, Queue } from './console/queues.tsx'
import { Schedule } from './console/schedule.tsx'
import { Schedules } from './console/schedules.tsx'
import { QueueLimits } from './console/queue-limits.tsx'
import { Note } from '../../console/components/basics.tsx'
import { count } from '../../console/format.ts'
import { link } from '../../console/route.ts'
import type { GroupView } from '../../protocol/http/core/views.ts'

export const queues: ConsoleFeature = {
  pages: [
    {
      name: 'queues',
      before: 'transactions',
      icon: 'M3 13l3-8h12l3 8v6H3zM3 13h5l2 3h4l2-3h5',
      render: (name, group) =>
        name === undefined || group === undefined ? (
          <Queues name={name} />
        ) : (
          <Jobs key={`${name}/${group}`} topic={name} group={group} />
        ),
    },
    {
      name: 'schedules',
      before: 'transactions',
      icon: 'M4 6h16v14H4zM4 11h16M8 3v5M16 3v5',
      render: (topic, name) =>
        topic === undefined || name === undefined ? (
          <Schedules />
        ) : (
          <Schedule key={`${topic}/${name}`} topic={topic} name={name} />
        ),
    },
  ],
  topicTabs: [
    {
      name: 'queue',
      label: 'Queue',
      showsRecords: true,
      render: ({ name }) => <Queue name={name} />,
    },
  ],
  groupDetail: ({ group, shared, partitions }) => {
    const topics = [...new Set(partitions.map(({ topic }) => topic))]
    if (shared === null || topics.length === 0) return undefined
    return (
      <>
        Jobs in <JobLinks group={group} topics={topics} />
      </>
    )
  },
  GroupSection: ({ group }) => (
    <>
      <ScheduledNote group={group} />
      {group.shared !== null && <QueueLimits group={group.group} />}
    </>
  ),
}

function ScheduledNote({ group: { scheduled } }: { readonly group: GroupView }): VNode | null {
  if (scheduled?.length === 0) return null
  const counts = scheduled?.map((one) => `${count(one.count)} for ${one.topic}`).join(', ')
  return (
    <Note tone="plain">
      The lag omits <a href={link(['queues'])}>scheduled records</a>, such as jobs in a long
      backoff: {counts ?? 'they cannot be counted at the moment'}.
    </Note>
  )
}
