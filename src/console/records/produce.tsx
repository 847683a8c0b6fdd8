/** The dialog that writes a record to a topic. */
import type { VNode } from 'preact'
import { ChangeButton, numberField, parsePairs } from '../components/change.tsx'

export function ProduceButton({ topic: name }: { readonly topic: string }): VNode {
  return (
    <ChangeButton
      isMain
      title="Produce"
      endpoint="POST /topics/{topic}/records"
      fields={{
        key: { label: 'Key', hint: 'none' },
        value: { label: 'Value', is: 'lines', hint: '{"item": "tea"}' },
        empty: { label: 'Send an empty value as', options: ['empty', 'null (a tombstone)'] },
        headers: { label: 'Headers', is: 'lines', hint: 'trace=x1' },
        partition: { label: 'Partition', is: 'number', hint: 'chosen by key' },
      }}
      request={({ key, value, empty, headers, partition }) => {
        const pairs = parsePairs(headers)
        const all = pairs.map(
          ([header]) =>
            [header, pairs.flatMap(([other, text]) => (other === header ? text : []))] as const,
        )
        const record = {
          ...(key !== '' && { key }),
          value: value === '' && empty !== 'empty' ? null : value,
          ...(all.length > 0 && { headers: Object.fromEntries(all) }),
          ...numberField('partition', partition),
        }
        return { name, input: { records: [record] } }
      }}
    />
  )
}
