/** The watermarks of a Streams application, and the records that its operators have discarded. */
import type { VNode } from 'preact'
import type { GroupView } from '../../../protocol/http/core/views.ts'
import { count, dateTime, escapeControls } from '../../../console/format.ts'
import { Note, ResourceLink } from '../../../console/components/basics.tsx'
import { ChangeButton } from '../../../console/components/change.tsx'
import { link } from '../../../console/route.ts'
import { Table } from '../../../console/components/table.tsx'

export function EventTime({
  group: { group: name, operators, watermarks },
}: {
  readonly group: GroupView
}): VNode {
  return (
    <>
      {operators.map(({ operator, advice, lateCount }) => (
        <>
          {advice !== null && (
            <Note tone="warn">{`Results of ${operator} may be missing: ${advice}.`}</Note>
          )}
          {lateCount > 0 && (
            <Note tone="warn">{`${operator} has dropped late records. To accept more of them, raise graceMs or idlePartitionMs.`}</Note>
          )}
        </>
      ))}
      {operators.some(({ lateCount }) => lateCount > 0) && <Replay name={name} />}
      <div class="beside">
        {watermarks.length > 0 && (
          <Table
            label="Watermarks"
            rows={watermarks}
            empty=""
            columns={[
              { head: 'Input', cell: ({ topic }) => <ResourceLink to="topics" name={topic} /> },
              {
                head: 'Watermark',
                cell: ({ watermarkMs }) =>
                  watermarkMs === null ? 'none yet' : dateTime(watermarkMs),
              },
              {
                head: 'Held by',
                cell: ({ heldBy }) =>
                  heldBy === null
                    ? 'idle input'
                    : escapeControls(`${heldBy.topic}-${heldBy.partition}`),
              },
            ]}
          />
        )}
        {operators.length > 0 && (
          <Table
            label="Discarded records"
            rows={operators}
            empty=""
            columns={[
              { head: 'Operator', cell: ({ operator }) => operator },
              { head: 'Late', is: 'number', cell: ({ lateCount }) => count(lateCount) },
              { head: 'Dropped', is: 'number', cell: ({ droppedCount }) => count(droppedCount) },
              {
                head: 'Unmatched',
                is: 'number',
                cell: ({ unmatchedCount }) => count(unmatchedCount),
              },
            ]}
          />
        )}
      </div>
    </>
  )
}

function Replay({ name }: { readonly name: string }): VNode {
  return (
    <p class="actions">
      <ChangeButton
        showsResult
        title="Replay late records"
        endpoint="POST /streams/{application}/replay"
        request={() => ({ name })}
      />
      <a href={link(['topics', `${name}-dropped-records`])}>View the dropped records</a>
    </p>
  )
}
