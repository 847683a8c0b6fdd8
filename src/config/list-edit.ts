/** Kafka's APPEND and SUBTRACT operations on a config whose value is a comma-separated list. */

export function editList(
  list: string,
  { append = '', subtract = '' }: { readonly append?: string; readonly subtract?: string },
): string {
  const removed = new Set(itemsOf(subtract))
  const items = new Set([...itemsOf(list), ...itemsOf(append)])
  return [...items.difference(removed)].join(',')
}

function itemsOf(list: string): readonly string[] {
  return list
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '')
}
