/** The confirmation prompt for irreversible commands. */
import { createInterface } from 'node:readline/promises'

/** Returns whether the user confirmed, or undefined if stdin is not a terminal. */
export async function confirm(question: string): Promise<boolean | undefined> {
  if (!process.stdin.isTTY) return undefined
  const terminal = createInterface({ input: process.stdin, output: process.stderr })
  const reply = await terminal.question(`${question} [y/N] `)
  terminal.close()
  return /^y(es)?$/i.test(reply.trim())
}
