/** Quotes a text for bash and zsh, even if it has no special characters. */
export const quote = (text: string): string => `'${text.replaceAll("'", `'\\''`)}'`
