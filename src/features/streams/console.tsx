/** What Streams adds to the console. */
import type { ConsoleFeature } from '../../console/console-feature.ts'
import { Streams } from './console/streams.tsx'
import { Topology } from './console/topology.tsx'
import { EventTime } from './console/event-time.tsx'
import { Section } from '../../console/components/basics.tsx'

export const streams: ConsoleFeature = {
  pages: [
    {
      name: 'streams',
      before: 'transactions',
      icon: 'M3 7h5c5 0 3 10 8 10h5M3 17h5c5 0 3-10 8-10h5M18 4l3 3-3 3M18 14l3 3-3 3',
      render: () => <Streams />,
    },
  ],
  GroupSection: ({ group }) =>
    group.topology.length > 0 && (
      <Section title="Topology">
        <Topology group={group} />
        <EventTime group={group} />
      </Section>
    ),
}
