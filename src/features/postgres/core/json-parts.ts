/**
 * Splits valid JSON text one level deep, and keeps each part's text. Numbers therefore keep their digits, and a nested
 * document is neither rewritten nor limited in depth.
 */

/** The JSON text of each field of an object. The last of duplicate names wins. */
export function jsonFields(object: string): Map<string, string> {
  const parts = jsonItems(object)
  const fields = new Map<string, string>()
  for (let at = 0; at < parts.length; at += 2)
    fields.set(jsonString(parts[at] ?? ''), parts[at + 1] ?? '')
  return fields
}

/** The JSON text of each item of an array. For an object, names and values alternate. */
export function jsonItems(text: string): readonly string[] {
  const parts: string[] = []
  let depth = 0
  let from = 1
  for (let at = 1; at < text.length - 1; at++) {
    const character = text[at]
    if (character === '"') at = closingQuoteOf(text, at)
    else if (character === '{' || character === '[') depth += 1
    else if (character === '}' || character === ']') depth -= 1
    else if (depth === 0 && (character === ',' || character === ':')) {
      parts.push(text.slice(from, at).trim())
      from = at + 1
    }
  }
  const last = text.slice(from, -1).trim()
  if (last !== '') parts.push(last)
  return parts
}

/** The value of a JSON string. */
export function jsonString(text: string): string {
  return text.includes('\\') ? String(JSON.parse(text)) : text.slice(1, -1)
}

/** Also applies to PostgreSQL's array literals, which escape with a backslash too. */
export function closingQuoteOf(text: string, opening: number): number {
  let at = opening + 1
  while (at < text.length && text[at] !== '"') at += text[at] === '\\' ? 2 : 1
  return at
}
