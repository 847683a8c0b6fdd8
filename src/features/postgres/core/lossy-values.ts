/**
 * Finds the values that a column would change without an error, as `numeric(8,2)` turns 0.0049 into 0.00. A pattern
 * selects the suspects cheaply, and PostgreSQL decides by converting each to the column's type and back.
 */

interface Loss {
  /** Valid in both JavaScript and PostgreSQL. It also finds an item in the text of an array. */
  readonly suspect: RegExp
  /** A type that holds the value both before and after. */
  readonly wideType: string
}

/** A string such as `007` or `+1`, which a number would not keep. */
const respelledNumber = { suspect: /(^|")(\s|\+|-?0\d)/, wideType: 'text' }
const always = /./

function roundingOf(type: string): Loss | undefined {
  const [, base = '', modifiers] = /^([a-z]+)(?:\((.*)\))?/.exec(type) ?? []
  const scale = Number(modifiers?.split(',').at(-1) ?? 6)
  const digits = scale < 0 || scale > 200 ? always : new RegExp(`\\.\\d{${scale}}0*[1-9]|\\d[eE]`)
  switch (base) {
    case 'real':
      return { suspect: /[1-9](\.?\d){6}/, wideType: 'numeric' }
    case 'double':
      return { suspect: /[1-9](\.?\d){15}/, wideType: 'numeric' }
    case 'numeric':
      return modifiers === undefined ? undefined : { suspect: digits, wideType: 'numeric' }
    case 'money':
      return { suspect: /^[^$]*\.\d\d0*[1-9]/, wideType: 'numeric' }
    case 'date':
      return { suspect: /\d:\d/, wideType: 'timestamptz' }
    case 'timestamp':
      return { suspect: digits, wideType: 'timestamptz' }
    case 'time':
      return { suspect: new RegExp(`${digits.source}|[+-]`), wideType: 'timetz' }
    case 'interval':
      return { suspect: type.includes(' ') ? always : digits, wideType: 'interval' }
    case 'character':
      return type.includes('varying(') ? { suspect: / ("|$)/, wideType: 'text' } : undefined
    case 'name':
      return { suspect: /.{16}/, wideType: 'text' }
    default:
      return type === '"char"' ? { suspect: always, wideType: 'text' } : undefined
  }
}

function lossesOf(type: string): readonly Loss[] {
  const scalar = type.replace('[]', '')
  const rounding = roundingOf(scalar)
  const isNumber = /^(smallint|integer|bigint|real|double precision|numeric(\(.*)?)$/.test(scalar)
  return [...(rounding === undefined ? [] : [rounding]), ...(isNumber ? [respelledNumber] : [])]
}

/** Returns the test for a text that a column of this type may change, or undefined if it changes none. */
export function suspectTestOf(type: string): ((text: string) => boolean) | undefined {
  const losses = lossesOf(type)
  return losses.length === 0
    ? undefined
    : (text) => losses.some(({ suspect }) => suspect.test(text))
}

/** The condition that a column of this type changes the value of `text`, an SQL expression. */
export function isLossySql(type: string, text: string): string {
  const suffix = type.endsWith('[]') ? '[]' : ''
  // The text of `money` has a currency symbol.
  const stored = `${text}::${type}${type.startsWith('money') ? '' : '::text'}`
  const conditions = lossesOf(type).map(
    ({ suspect, wideType }) =>
      `CASE WHEN ${text} ~ $re$${suspect.source}$re$ THEN ${stored}::${wideType}${suffix} <> ${text}::${wideType}${suffix} END`,
  )
  return `(${['false', ...conditions].join(' OR ')})`
}
