#include "common/s3/xml_elements.h"

#include <expat.h>

#include <climits>
#include <memory>
#include <utility>

#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr size_t kMaxXmlPathBytes = 256;

struct XmlState {
  XML_Parser parser = nullptr;
  std::vector<XmlElement> open{1};  // starts with the document itself
  std::vector<XmlElement> closed;
};

void OnXmlStart(void* context, const char* name, const char** /*attributes*/) {
  auto& state = *static_cast<XmlState*>(context);
  state.open.push_back({StrCat(state.open.back().path, "/", name), ""});
  if (state.open.back().path.size() > kMaxXmlPathBytes) XML_StopParser(state.parser, XML_FALSE);
}

void OnXmlEnd(void* context, const char* /*name*/) {
  auto& state = *static_cast<XmlState*>(context);
  state.closed.push_back(std::move(state.open.back()));
  state.open.pop_back();
}

void OnXmlText(void* context, const char* text, int length) {
  static_cast<XmlState*>(context)->open.back().text.append(text, static_cast<size_t>(length));
}

// S3 sends no DTD, and its entities could expand without bound.
void OnXmlDoctype(void* context, const char*, const char*, const char*, int) {
  XML_StopParser(static_cast<XmlState*>(context)->parser, XML_FALSE);
}

}  // namespace

absl::StatusOr<std::vector<XmlElement>> ParseXmlElements(std::string_view document) {
  const std::unique_ptr<XML_ParserStruct, decltype(&XML_ParserFree)> parser(
      XML_ParserCreate(nullptr), XML_ParserFree);
  if (!parser || document.size() > INT_MAX) return MakeError(v1::INVALID, "the XML is too large");
  XmlState state{.parser = parser.get()};
  XML_SetUserData(parser.get(), &state);
  XML_SetElementHandler(parser.get(), OnXmlStart, OnXmlEnd);
  XML_SetCharacterDataHandler(parser.get(), OnXmlText);
  XML_SetStartDoctypeDeclHandler(parser.get(), OnXmlDoctype);
  if (XML_Parse(parser.get(), document.data(), static_cast<int>(document.size()), XML_TRUE) !=
      XML_STATUS_OK)
    return MakeError(v1::INVALID,
                     StrCat("invalid XML: ", XML_ErrorString(XML_GetErrorCode(parser.get()))));
  return std::move(state.closed);
}

}  // namespace appendfs
