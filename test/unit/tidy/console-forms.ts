/**
 * A browser test submits every form of the console, once with good and once with bad input
 * (`test/e2e/console/forms.ts`). The types require a name of each form, and this rule requires the tests of each name.
 */
import type { Violation } from "./rules.ts";
import { lineAt, type SourceFile } from "./source-text.ts";

/** The name is the first property of a form. A component that wraps a form passes its own `name` on. */
const NAMED_FORM = /<(\w*(?:Form|Dialog|Card|List))(?:<[^>]*>)?\s+name=("[^"]*"|\{[^}]*\})/g;
const SUBMISSION = /\b(accepts|refuses)\(\s*\w+,\s*"([^"]+)"/g;
/** Only this file may render the element itself, so that no form is without a name. */
const FORM_COMPONENT = "src/api/console/web/ui/dialog.tsx";

interface FormSite {
  readonly path: string;
  readonly line: number;
  readonly name: string;
}

function formsOf({ path, text }: SourceFile): FormSite[] {
  return [...text.matchAll(NAMED_FORM)].flatMap((match) => {
    const line = lineAt(text, match.index);
    const literals = [...(match[2] ?? "").matchAll(/"([^"]*)"/g)];
    return literals.map(([, name = ""]) => ({ path, line, name }));
  });
}

function bareFormsOf({ path, text }: SourceFile): Violation[] {
  if (path === FORM_COMPONENT) return [];

  return [...text.matchAll(/<form\b/g)].map((match) => ({
    path,
    line: lineAt(text, match.index),
    rule: "form",
    message: "use Form of ui/dialog.tsx",
  }));
}

/** Returns the forms in `sources` that `tests` do not submit in both ways, and those that share a name. */
export function checkForms(sources: readonly SourceFile[], tests: readonly SourceFile[]): Violation[] {
  const submissions = tests.flatMap(({ text }) => [...text.matchAll(SUBMISSION)]);
  const submitted = new Set(submissions.map(([, call, name]) => `${call} ${name}`));

  const violations = sources.flatMap(bareFormsOf);
  const seen = new Set<string>();

  for (const { path, line, name } of sources.flatMap(formsOf)) {
    const report = (message: string) => violations.push({ path, line, rule: "form", message });

    if (seen.has(name)) report(`another form has the name ${name}`);
    seen.add(name);

    for (const call of ["accepts", "refuses"]) {
      if (!submitted.has(`${call} ${name}`)) report(`no browser test calls ${call}(page, "${name}", …)`);
    }
  }

  return violations;
}
