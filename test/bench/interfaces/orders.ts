/** The records of the `interfaces` suite: orders in several shapes, with their Avro schema. */

export interface Order {
  readonly id: number
  readonly customer: string
  readonly [field: string]: string | number | boolean
}

/** `recordCount` is the length of a round, and `callRecordCount` the number of records that a client sends at once. */
export const shapes = {
  small: { noteCount: 1, extraCount: 0, recordCount: 200_000, callRecordCount: 2000 },
  large: { noteCount: 100, extraCount: 0, recordCount: 8000, callRecordCount: 80 },
  wide: { noteCount: 1, extraCount: 100, recordCount: 20_000, callRecordCount: 200 },
} as const

export type Shape = keyof typeof shapes

export function isShape(name: string): name is Shape {
  return name in shapes
}

const asciiNote =
  'ring twice and put the box behind the green gate if the shop on the corner is closed '
const otherNote =
  'zweimal läuten und das Päckchen für 5 € hinter das grüne Tor stellen 請按兩次門鈴 謝謝 '

export function orderOf(id: number, shape: Shape): Order {
  const { noteCount, extraCount } = shapes[shape]
  const note = noteCount > 1 && id % 4 === 0 ? otherNote : asciiNote
  const extras = Array.from({ length: extraCount }, (_, at): [string, string | number] => [
    `field${at}`,
    at % 4 === 0 ? id + at : `text ${at}`,
  ])
  return {
    id,
    customer: `customer-${(id * 613) % 4999}`,
    item: `item-${id % 257}`,
    price: (id % 7001) / 100,
    paid: id % 4 > 0,
    city: 'Antwerpen',
    note: `${note.repeat(noteCount)}${id}`,
    ...Object.fromEntries(extras),
  }
}

export function avroSchemaOf(shape: Shape): {
  readonly type: 'record'
  readonly name: string
  readonly fields: { readonly name: string; readonly type: string }[]
} {
  const fields = Object.entries(orderOf(0, shape)).map(([name, value]) => ({
    name,
    type: typeof value === 'number' ? 'double' : typeof value,
  }))
  return { type: 'record', name: 'Order', fields }
}
