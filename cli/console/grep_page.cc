#include "cli/console/grep_page.h"

#include "cli/console/grep_stream.h"
#include "cli/console/line_snippet.h"
#include "cli/files/time_options.h"
#include "common/str_cat.h"
#include "common/util/local_time.h"
#include "common/util/units.h"
#include "common/web/template.h"

namespace appendfs::cli {
namespace {

// `attributes` go into the input's tag.
template <class Attributes>
Html TextField(Markup label, const Attributes& attributes, const std::string& value,
               bool is_wide = false) {
  return HtmlOf(is_wide ? "<label class=\"half\">"_html : "<label>"_html, label,
                "<input type=\"text\" spellcheck=\"false\" autocapitalize=\"off\" "_html,
                attributes, " value=\""_html, value, "\"></label>"_html);
}

Html Checkbox(Markup label, Markup name, bool is_checked) {
  return HtmlOf("<label><input type=\"checkbox\" name=\""_html, name,
                is_checked ? "\" checked> "_html : "\"> "_html, label, "</label>"_html);
}

Html RenderForm(const GrepForm& form) {
  Html required;  // the last field is empty, for one more
  for (size_t i = 0; i <= form.required.size(); ++i)
    required << TextField("And"_html, HtmlOf("name=\""_html, GrepForm::RequiredField(i), "\""_html),
                          i < form.required.size() ? form.required[i] : "");
  return HtmlOf(
      "<form class=\"grep\" action=\"grep\" autocomplete=\"off\">"_html,
      TextField("Text"_html, form.IsFilledIn() ? "name=\"q\""_html : "name=\"q\" autofocus"_html,
                form.pattern, /*is_wide=*/true),
      required, TextField("Exclude lines with"_html, "name=\"exclude\""_html, form.excluded),
      TextField("Directory, file or pattern"_html, "name=\"path\""_html, form.path),
      TextField("File names"_html, "name=\"names\" placeholder=\"*.log\""_html, form.names),
      TextField("Since"_html, "name=\"since\" placeholder=\"10m, 14:02, yesterday\""_html,
                form.since),
      TextField("Until"_html, "name=\"until\" placeholder=\"now\""_html, form.until),
      "<div class=\"wide\"><button type=\"submit\">Search</button>"_html,
      Checkbox("Ignore case"_html, "icase"_html, form.ignore_case),
      Checkbox("Regular expression"_html, "regex"_html, form.is_regex),
      Checkbox("Whole entries"_html, "entries"_html, form.shows_entries),
      Checkbox("Live"_html, "live"_html, form.is_live), "</div></form>"_html);
}

Html RenderRange(const LineSearch& search) {
  Html html;
  if (search.since_ns == 0 && search.until_ns == 0) return html;
  html << "<p class=\"about\" id=\"range\">Lines written"_html;
  if (search.since_ns != 0) html << " since " << TimeWithZone(search.since_ns);
  if (search.until_ns != 0) html << " until " << TimeWithZone(search.until_ns);
  return html << ".</p>"_html;
}

Html RenderResults(GrepForm form, const LineSearch& search, uint64_t now_ns) {
  Html warnings;
  for (const std::string& doubt : DoubtsAboutRange(form.since, form.until, search.since_ns, now_ns))
    warnings << "<li>"_html << doubt << "</li>"_html;
  // The search starts in a second request, in which "10m" would mean a later time than shown.
  constexpr uint64_t kNanosPerSecond = 1'000'000'000;
  if (search.since_ns != 0)
    form.since = StrCat("@", std::max<uint64_t>(search.since_ns / kNanosPerSecond, 1));
  if (search.until_ns != 0) form.until = StrCat("@", search.until_ns / kNanosPerSecond);
  return HtmlOf(RenderRange(search),
                "<div id=\"progress\"><output>Searching…</output>"
                "<button type=\"button\">Stop</button>"_html,
                form.is_live ? "<button type=\"button\" id=\"pause\">Pause</button>"_html : ""_html,
                "</div><ul id=\"warnings\">"_html, warnings,
                "</ul><figure id=\"histogram\" hidden><nav aria-label=\"Matches over time\"></nav>"
                "<figcaption></figcaption></figure><nav id=\"directories\" aria-label=\"Matches by "
                "directory\" hidden>"
                "<ul></ul><span></span></nav><div id=\"found\" hidden><div>"
                "<ol id=\"results\" data-lines=\""_html,
                GrepStream::kPageLines, "\" data-url=\"matches?"_html, form.ToQuery(),
                "\"></ol><nav id=\"pages\" class=\"more\"></nav></div>"
                "<aside id=\"counts\"><h2></h2><ul></ul>"
                "<a id=\"download\" download=\"matches.log\" href=\"download?"_html,
                form.ToQuery(), "\">Download all matches</a></aside></div>"_html);
}

Html RenderLimits(uint64_t now_ns) {
  return HtmlOf(
      "<footer>A page shows "_html, FormatCount(GrepStream::kPageLines),
      " matching lines, newest first, and "_html, FormatCount(kMaxSnippetBytes),
      " bytes of each. The chart and the counts include all matches; click a bar, a directory or a "
      "log to narrow the search. A log includes its rotated files. Regular expressions are those "
      "of <code>grep -E</code>. Whole entries adds the lines around a match that have no time of "
      "their own, such as a stack trace. "
      "Times say when a line was written, whatever timestamp its text has; it is now "_html,
      TimeWithZone(now_ns), ".</footer>"_html);
}

}  // namespace

Html GrepPage(const GrepForm& form, uint64_t now_ns) {
  Html html;
  html << "<h1>Search in files</h1>"_html << RenderForm(form);
  const absl::StatusOr<GrepRequest> request = form.ToRequest(now_ns);
  if (!request.ok())
    html << "<p class=\"error\">"_html << FromAbsl(request.status().message()) << "</p>"_html;
  else if (form.IsFilledIn())
    html << RenderResults(form, request->search, now_ns);
  return RenderPage({.title = "search in files", .menu_item = MenuItem::kGrep, .is_local = true},
                    html << RenderLimits(now_ns));
}

std::string TimeWithZone(uint64_t time_ns) {
  return FormatLocalTime("%Y-%m-%d %H:%M:%S %Z", time_ns / 1'000'000'000);
}

}  // namespace appendfs::cli
