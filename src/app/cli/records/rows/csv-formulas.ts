/**
 * Keeps a spreadsheet from evaluating a CSV cell, with a leading `'` (OWASP, CSV injection). A cell that already looks
 * escaped gets another one, so that an import can reverse it.
 */

/** Spreadsheets skip leading white space, and East Asian ones also take the full-width signs. */
const formula = /^'*(?!-\d+(?:[.,]\d+)?(?:e[+-]?\d+)?$)(?:[\s\p{Cc}]*[=+\-@＝＋－＠]|[\t\r\n])/iu

export function escapeFormula(cell: string): string {
  return formula.test(cell) ? `'${cell}` : cell
}

export function isEscapedFormula(cell: string): boolean {
  return cell.startsWith("'") && formula.test(cell)
}
