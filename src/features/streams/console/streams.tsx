/** The Streams page: each application, with its topology and the tasks of its instances. */
import type { VNode } from 'preact'
import { PageHeader, Loaded, ResourceLink, Section } from '../../../console/components/basics.tsx'
import { EventTime } from './event-time.tsx'
import { Topology } from './topology.tsx'
import {
  EmptyText,
  UnresponsiveBrokers,
} from '../../../console/components/unresponsive-brokers.tsx'
import { useQuery } from '../../../console/use-query.ts'
import { behind, counted } from '../../../console/format.ts'
import { Members } from '../../../console/pages/group.tsx'
import { State } from '../../../console/pages/groups.tsx'

export function Streams(): VNode {
  const result = useQuery('GET /streams')
  return (
    <>
      <PageHeader
        title="Streams"
        details={result.value && [counted(result.value.length, 'application')]}
      />
      <UnresponsiveBrokers />
      <Loaded result={result}>
        {(applications) =>
          applications.length === 0 ? (
            <p class="empty">
              <EmptyText>
                No applications yet. An application appears here when a <code>StreamsApp</code> from{' '}
                <code>sluice/streams</code> starts.
              </EmptyText>
            </p>
          ) : (
            applications.map((group) => (
              <Section
                title={group.group}
                aside={
                  <span class="actions">
                    <State {...group} /> {behind(group)} in{' '}
                    <ResourceLink to="groups" name={group.group} />
                  </span>
                }
              >
                <div class="beside">
                  {group.topology.length > 0 && <Topology group={group} />}
                  <Members group={group} />
                </div>
                <EventTime group={group} />
              </Section>
            ))
          )
        }
      </Loaded>
    </>
  )
}
