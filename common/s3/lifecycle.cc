#include "common/s3/lifecycle.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "common/escape.h"
#include "common/s3/xml_elements.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

std::string PrintableRuleText(std::string_view text) {
  constexpr size_t kMaxRuleIdBytes = 255;
  return EscapeControls(text.substr(0, kMaxRuleIdBytes));
}

constexpr char kUnknownExpiration[] = "under a condition that is unknown to AppendFS";

// Returns false for an element of which it is unknown whether it deletes current objects.
bool IsKnownRulePath(std::string_view path) {
  constexpr std::string_view kElements[] = {"/Rule",
                                            "/Rule/ID",
                                            "/Rule/Status",
                                            "/Rule/Prefix",
                                            "/Rule/Expiration",
                                            "/Rule/Expiration/Days",
                                            "/Rule/Expiration/Date"};
  constexpr std::string_view kPrefixes[] = {"/Rule/Filter",
                                            "/Rule/Transition",
                                            "/Rule/Noncurrent",
                                            "/Rule/AbortIncomplete",
                                            "/Rule/Expiration/Expired",
                                            "/Rule/DelMarkerExpiration",
                                            "/Rule/AllVersionsExpiration"};
  return std::ranges::count(kElements, path) != 0 ||
         std::ranges::any_of(kPrefixes,
                             [path](std::string_view one) { return path.starts_with(one); });
}

Lifecycle ParseLifecycleRules(const std::vector<XmlElement>& elements) {
  const std::string& root = elements.back().path;
  // A server that does not know the request may respond with a listing of the bucket.
  if (root.find("Lifecycle") == root.npos) return {Lifecycle::Access::kUnsupported};
  Lifecycle lifecycle;
  struct {
    LifecycleRule rule;
    LifecycleRule::Transition transition;
    std::string status;
    bool needs_tag = false, is_unknown = false;
  } current;
  for (const XmlElement& element : elements) {
    const std::string path = element.path.substr(root.size());
    const std::string text = PrintableRuleText(FromAbsl(absl::StripAsciiWhitespace(element.text)));
    LifecycleRule& rule = current.rule;
    if (path == "/Rule/Transition" && !current.transition.storage_class.empty())
      rule.transitions.push_back(std::exchange(current.transition, {}));
    current.is_unknown |= !IsKnownRulePath(path);
    if (path.starts_with('/') && path.find('/', 1) == path.npos) {
      // Every S3 rule has a status, so one without it is in another service's format.
      if (current.is_unknown || current.status.empty()) rule.expiration = kUnknownExpiration;
      const bool is_rule = path.ends_with("Rule");
      if (is_rule && current.status != "Disabled" && !current.needs_tag)
        lifecycle.rules.push_back(rule);
      current = {};
    }
    if (text.empty()) continue;
    const std::string when = path.ends_with("/Days")
                                 ? StrCat("after ", text, text == "1" ? " day" : " days")
                                 : StrCat("from ", text.substr(0, text.find('T')));
    if (path == "/Rule/ID") rule.id = text;
    if (path == "/Rule/Status") current.status = text;
    if (path == "/Rule/Prefix" || path == "/Rule/Filter/Prefix" ||
        path == "/Rule/Filter/And/Prefix")
      rule.prefix = element.text;
    if (path == "/Rule/Filter/Tag/Key" || path == "/Rule/Filter/And/Tag/Key")
      current.needs_tag = true;
    if (path == "/Rule/Expiration/Days" || path == "/Rule/Expiration/Date" ||
        path == "/Rule/AllVersionsExpiration/Days")
      rule.expiration = when;
    if (path == "/Rule/Transition/Days" || path == "/Rule/Transition/Date")
      current.transition.when = when;
    if (path == "/Rule/Transition/StorageClass") current.transition.storage_class = text;
    if (path == "/Rule/NoncurrentVersionExpiration/NoncurrentDays")
      rule.expires_old_versions = true;
  }
  return lifecycle;
}

}  // namespace

std::optional<Lifecycle> ParseLifecycle(const HttpTransport::Response& response) {
  const std::vector<XmlElement> elements =
      ParseXmlElements(response.body).value_or(std::vector<XmlElement>());
  const auto found = std::ranges::find(elements, "/Error/Code", &XmlElement::path);
  const std::string code = found == elements.end() ? "" : found->text;
  if (response.status / 100 == 2) {
    if (response.body.empty())
      return response.status == 204 ? Lifecycle() : Lifecycle{Lifecycle::Access::kUnsupported};
    if (elements.empty() || !code.empty()) return std::nullopt;
    return ParseLifecycleRules(elements);
  }
  if (response.status == 404 && (response.body.empty() || code == "NoSuchLifecycleConfiguration"))
    return Lifecycle{.is_bare_404 = response.body.empty()};
  if (response.status == 403 && (response.body.empty() || code == "AccessDenied"))
    return Lifecycle{Lifecycle::Access::kDenied};
  if (response.status == 405 || response.status == 501 || code == "NotImplemented" ||
      code == "UnsupportedOperation")
    return Lifecycle{Lifecycle::Access::kUnsupported};
  return std::nullopt;  // a retry or renewed keys may show the rules
}

std::optional<LifecycleRule> ParseExpirationHeader(std::string_view header) {
  const auto value_after = [header](std::string_view start) {
    const size_t at = header.find(start);
    const std::string_view rest = at == header.npos ? "" : header.substr(at + start.size());
    return PrintableRuleText(rest.substr(0, rest.find('"')));
  };
  const std::string date = value_after("expiry-date=\"");
  if (date.empty()) return std::nullopt;
  return LifecycleRule{.id = value_after("rule-id=\""),
                       .expiration = StrCat("(one of them on ", date, ")")};
}

bool IsOnlineStorageClass(std::string_view name) {
  // An object in an archive tier of INTELLIGENT_TIERING is offline too, but keeps its class. Only a
  // read shows that, and reading every object would keep it in the most expensive tier.
  constexpr std::string_view kOnlineClasses[] = {"",
                                                 "STANDARD",
                                                 "STANDARD_IA",
                                                 "ONEZONE_IA",
                                                 "GLACIER_IR",
                                                 "INTELLIGENT_TIERING",
                                                 "REDUCED_REDUNDANCY"};
  return std::ranges::count(kOnlineClasses, name) != 0;
}

bool IsOfflineStorageClass(std::string_view name) {
  const std::string upper = absl::AsciiStrToUpper(ToAbsl(name));
  return upper == "GLACIER" || upper.ends_with("ARCHIVE");
}

}  // namespace appendfs
