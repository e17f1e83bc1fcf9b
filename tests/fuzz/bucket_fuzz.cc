// Fuzzes the responses of an S3 server, and the file with a bucket's keys.

#include <glog/logging.h>

#include "common/escape.h"
#include "common/s3/bucket_config.h"
#include "common/s3/lifecycle.h"
#include "common/s3/responses.h"
#include "common/str_cat.h"
#include "tests/fuzz/fuzz_target.h"

namespace appendfs {
namespace {

std::vector<std::string> BucketListingSeeds() {
  return {
      "<ListBucketResult><EncodingType>url</EncodingType><IsTruncated>true</IsTruncated>"
      "<NextContinuationToken>t</NextContinuationToken><Contents><Key>a%2Fb+c</Key><Size>7</Size>"
      "</Contents><CommonPrefixes><Prefix>d/</Prefix></CommonPrefixes></ListBucketResult>"};
}

bool FuzzBucketListing(std::string_view bytes) { return ParseListingPage(bytes).ok(); }

std::vector<std::string> BucketErrorSeeds() {
  return {"<Error><Code>AccessDenied</Code><Message>Invalid signature&#10;</Message></Error>"};
}

bool FuzzBucketError(std::string_view bytes) {
  const std::string text(bytes);
  const std::string message(S3Error({403, text, text}, 1).message());
  CHECK_EQ(message, EscapeControls(message));
  const std::string deletion(ParseDeleteResult(bytes).message());
  CHECK_EQ(deletion, EscapeControls(deletion));
  return true;
}

std::vector<std::string> BucketLifecycleSeeds() {
  return {
      "<LifecycleConfiguration><Rule><ID>a&#10;b</ID><Status>Enabled</Status><Filter><Prefix>p"
      "</Prefix></Filter><Expiration><Days>9</Days></Expiration><Transition><Days>1</Days>"
      "<StorageClass>GLACIER</StorageClass></Transition></Rule></LifecycleConfiguration>",
      R"(expiry-date="Sun, 01 Jan 2040 00:00:00 GMT", rule-id="old")"};
}

bool FuzzBucketLifecycle(std::string_view bytes) {
  Lifecycle lifecycle =
      ParseLifecycle({.status = 200, .body = std::string(bytes)}).value_or(Lifecycle());
  if (const auto announced = ParseExpirationHeader(bytes)) lifecycle.rules.push_back(*announced);
  for (const LifecycleRule& rule : lifecycle.rules) CHECK_EQ(rule.id, EscapeControls(rule.id));
  return !lifecycle.rules.empty();
}

std::vector<std::string> BucketConfigSeeds() {
  return {
      "endpoint = https://s3.test:9000\nbucket = b\nprefix = a/b\naccess-key = A\nsecret-key = "
      "S\n"};
}

bool FuzzBucketConfig(std::string_view bytes) {
  const absl::StatusOr<BucketConfig> config = ParseBucketConfig(bytes, "file");
  if (!config.ok()) return false;
  // These values go into the URL and the headers.
  const std::string sent = StrCat(config->host, config->bucket, config->region, config->access_key);
  CHECK_EQ(sent.find_first_of("\r\n /?#"), std::string::npos);
  return true;
}

}  // namespace

FuzzTarget BucketTarget() {
  return {"bucket",
          {{"listing", BucketListingSeeds, FuzzBucketListing},
           {"error", BucketErrorSeeds, FuzzBucketError},
           {"config", BucketConfigSeeds, FuzzBucketConfig},
           {"lifecycle", BucketLifecycleSeeds, FuzzBucketLifecycle}}};
}

}  // namespace appendfs
