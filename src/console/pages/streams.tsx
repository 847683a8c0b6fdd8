/** The Streams page: each application, with its topology and the tasks of its instances. */
import type { VNode } from 'preact'
import { PageHeader, Loaded, ResourceLink, Section } from '../components/basics.tsx'
import { EventTime } from '../components/event-time.tsx'
import { Topology } from '../components/topology.tsx'
import { EmptyText, UnresponsiveBrokers } from '../components/unresponsive-brokers.tsx'
import { useQuery } from '../use-query.ts'
import { behind, counted } from '../format.ts'
import { Members } from './group.tsx'
import { State } from './groups.tsx'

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
