const opens = /(?:\{%|\{\{|%\{|<%)[-~+]? *(if|unless|with|for|range|else|elif|elsif|end)|\.each\b/g

/** Follows the conditions and loops of a template of Jinja, ERB, Go or Terraform. */
export class Branches {
  /** For each open block, the number of its branch, or 0 for a loop. */
  private readonly open: number[] = []
  private count = 0

  get depth(): number {
    return this.open.length
  }

  /** Identifies the innermost condition around the current line. 0 outside of all. */
  get current(): number {
    return this.open.findLast((branch) => branch > 0) ?? 0
  }

  /** Reads the statements of a line. False if it has none of these. */
  read(text: string): boolean {
    const keywords = [...text.matchAll(opens)].map(([, keyword = 'for']) => keyword)
    for (const keyword of keywords) {
      if (keyword.startsWith('e')) this.open.pop()
      if (keyword !== 'end') {
        this.open.push(keyword === 'for' || keyword === 'range' ? 0 : ++this.count)
      }
    }

    return keywords.length > 0
  }
}

/**
 * A line that begins with a keyword and has a whole condition or loop of Jinja in it, with a
 * placeholder for that.
 */
export const withInlineStatements = (text: string): string =>
  /^\s*[a-z].*\{%[-+]? *end\w+ *[-+]?%\}/.test(text) && /\{%[-+]? *(if|for)\b/.test(text)
    ? text.replace(/\{%.*%\}/, ' {{ options }}')
    : text
