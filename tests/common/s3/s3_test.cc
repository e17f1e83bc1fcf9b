#include <gmock/gmock.h>

#include <deque>

#include "absl/time/time.h"
#include "common/s3/credential_process.h"
#include "common/s3/responses.h"
#include "common/s3/s3_bucket.h"
#include "common/str_cat.h"
#include "tests/common/fake_time.h"

namespace appendfs {
namespace {

using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;

// The examples in Amazon's "Signature Calculations for the Authorization Header".
constexpr uint64_t kExampleNs = 1'369'353'600ull * 1'000'000'000;
const BucketConfig kExampleBucket{.host = "s3.amazonaws.com",
                                  .bucket = "examplebucket",
                                  .access_key = "AKIAIOSFODNN7EXAMPLE",
                                  .secret_key = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
                                  .bucket_in_host = true};

std::string SignExample(const S3Request& request) {
  return SignS3Request(kExampleBucket, request, kExampleNs).headers["authorization"];
}

TEST(Signer, AmazonsExamples_HaveTheirSignatures) {
  EXPECT_EQ(SignExample({.method = "GET", .key = "test.txt", .headers = {{"range", "bytes=0-9"}}}),
            "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request,"
            "SignedHeaders=host;range;x-amz-content-sha256;x-amz-date,"
            "Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
  EXPECT_THAT(SignExample({.method = "PUT",
                           .key = "test$file.text",
                           .headers = {{"date", "Fri, 24 May 2013 00:00:00 GMT"},
                                       {"x-amz-storage-class", "REDUCED_REDUNDANCY"}},
                           .body = "Welcome to Amazon S3."}),
              EndsWith("98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd"));
  EXPECT_THAT(SignExample({.method = "GET", .query = {{"lifecycle", ""}}}),
              EndsWith("fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543"));
  EXPECT_THAT(SignExample({.method = "GET", .query = {{"prefix", "J"}, {"max-keys", "2"}}}),
              EndsWith("34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"));
  EXPECT_EQ(ContentMd5(""), "1B2M2Y8AsgTpgAmY7PhCfg==");
}

// The example in Amazon's "Authenticating Requests: Using Query Parameters".
TEST(Signer, AmazonsPresignedUrl_HasItsSignature) {
  EXPECT_THAT(PresignS3Url(kExampleBucket, {.method = "GET", .key = "test.txt"}, kExampleNs,
                           std::chrono::hours(24)),
              EndsWith("=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404"));
}

TEST(DeleteResult, FailureInsideASuccessfulResponse_IsAnError) {
  EXPECT_TRUE(ParseDeleteResult("<DeleteResult/>").ok());
  EXPECT_FALSE(
      ParseDeleteResult("<DeleteResult><Error><Code>AccessDenied</Code></Error></DeleteResult>")
          .ok());
  EXPECT_FALSE(ParseDeleteResult("<html/>").ok());
}

constexpr char kKeys[] = "access-key = A\nsecret-key = hush\n";

TEST(BucketConfig, Valid_IsNormalised) {
  const BucketConfig config =
      ParseBucketConfig(
          StrCat("# comment\r\nendpoint=https://s3.test:443/\r\nbucket = \"b\"\nprefix = /a/b\n",
                 kKeys),
          "f")
          .value();
  EXPECT_EQ(config.host, "s3.test");
  EXPECT_EQ(config.bucket, "b");
  EXPECT_EQ(config.prefix, "a/b/");
}

TEST(BucketConfig, CommentsQuotesAndNames_AreAsInTheOtherFiles) {
  const BucketConfig config = ParseBucketConfig(
                                  "endpoint = http://s3.test  # local\nbucket = b\n"
                                  "access-key = 'A'\nsecret-key = a#b= # rotated in May\n",
                                  "f")
                                  .value();
  EXPECT_EQ(config.host, "s3.test");
  EXPECT_EQ(config.access_key, "A");
  EXPECT_EQ(config.secret_key, "a#b=");
}

TEST(BucketConfig, Invalid_NamesTheCauseButNoValue) {
  for (const auto& [text, cause] :
       {std::pair("bucket = b\n", "endpoint = "),
        {"bucket = b\nendpoint = s3.test\n", "https://"},
        {"bucket = b\nendpoint = https://a:hush@s3.test\n", "https://"},
        {"bucket = b/c\nendpoint = http://s3.test\n", "prefix"},
        {"bucket = b\nendpoint = http://s3.test\nprefix = a/../b\n", "prefix"},
        {"hush\n", "f:1:"},
        {"secret-key = \u201Chush\u201D\n", "typographic"},
        {"secret_key = hush\n", "secret-key"},
        {"secret-key = hush\n", "twice"},
        {"bucket = b\nendpoint = http://s3.test\ncredential-process = hush\n", "either"},
        {"bucket = b\nendpoint = http://s3.test\nproxy = socks5://a:hush@p\n", "proxy"},
        {"bucket = b\nendpoint = http://s3.test\nkms-key = hush\n", "aws:kms"},
        {"bucket = b\nendpoint = http://s3.test\nstorage-class = GLACIER\n", "at once"}}) {
    const std::string error(ParseBucketConfig(StrCat(text, kKeys), "f").status().message());
    EXPECT_THAT(error, HasSubstr(cause));
    EXPECT_THAT(error, Not(HasSubstr("hush")));
  }
}

TEST(Signer, SessionToken_IsSignedInHeadersAndUrls) {
  BucketConfig config = kExampleBucket;
  config.session_token = "to/ken";
  const S3Request request{.method = "GET", .key = "k"};
  EXPECT_THAT(SignS3Request(config, request, kExampleNs).headers["authorization"],
              HasSubstr(";x-amz-security-token,"));
  EXPECT_THAT(PresignS3Url(config, request, kExampleNs, std::chrono::hours(1)),
              HasSubstr("&X-Amz-Security-Token=to%2Fken&"));
}

class CredentialProcessTest : public testing::Test {
 protected:
  absl::Status Update() {
    process_.Refresh(config_, [] { return false; });
    return process_.FillKeys(config_);
  }

  FakeClock clock_;
  CredentialProcess process_{clock_};
  BucketConfig config_;
};

TEST_F(CredentialProcessTest, Keys_AreRenewedAfterHalfOfTheirLifetime_AndNeverUsedAfterIt) {
  const absl::Time now = absl::FromUnixNanos(static_cast<int64_t>(clock_.WallNanos()));
  const std::string expires = absl::FormatTime(now + absl::Minutes(10), absl::UTCTimeZone());
  // The access key is the shell's process id.
  config_.credential_process = StrCat(
      R"(printf '{"Version": 1, "AccessKeyId": "%s", "SecretAccessKey": "s", "Expiration": "%s"}' $$ )",
      expires);
  ASSERT_TRUE(Update().ok());
  const std::string first = config_.access_key;
  clock_.Advance(std::chrono::minutes(4));
  ASSERT_TRUE(Update().ok());
  EXPECT_EQ(config_.access_key, first);
  clock_.Advance(std::chrono::minutes(2));
  ASSERT_TRUE(Update().ok());
  EXPECT_NE(config_.access_key, first);
  clock_.Advance(std::chrono::minutes(5));
  EXPECT_THAT(std::string(Update().message()), HasSubstr("have expired"));
}

TEST_F(CredentialProcessTest, Failure_NamesTheCauseButNotTheOutput) {
  for (const auto& [command, cause] :
       {std::pair("echo hush; exit 3", "exit code 3"),
        {"echo hush", "must print a JSON object"},
        {"echo '[\"hush\"]'", "must print a JSON object"},
        {R"(printf %s '{"Version": 1, "AccessKeyId": "a\nb", "SecretAccessKey": "hush"}')",
         "must print"},
        {"yes hush", "more than 64 KiB"},
        {"kill -9 $$", "signal 9"}}) {
    config_.credential_process = command;
    const std::string error(Update().message());
    EXPECT_THAT(error, HasSubstr(cause));
    EXPECT_THAT(error, Not(HasSubstr("hush")));
  }
}

class S3BucketTest : public testing::Test {
 protected:
  struct FakeTransport final : HttpTransport {
    absl::StatusOr<Response> Send(const Request& request) override {
      requests.push_back(request);
      if (responses.empty()) return MakeError(v1::UNREACHABLE, "connection reset");
      absl::StatusOr<Response> response = std::move(responses.front());
      responses.pop_front();
      return response;
    }
    void Pause(Duration time) override { pauses.push_back(time); }

    std::deque<absl::StatusOr<Response>> responses;
    std::vector<Request> requests;
    std::vector<Duration> pauses;
  };

  void Respond(int status, std::string body = "", std::string date = "") {
    http_->responses.emplace_back(
        HttpTransport::Response{status, std::move(date), std::move(body)});
  }
  static std::string Error(std::string_view code) {
    return StrCat("<Error><Code>", code, "</Code><Message>text\n</Message></Error>");
  }
  static std::string Page(std::string_view key, std::string_view token) {
    return StrCat("<ListBucketResult><EncodingType>url</EncodingType><IsTruncated>",
                  token.empty() ? "false" : "true", "</IsTruncated><NextContinuationToken>", token,
                  "</NextContinuationToken><Contents><Key>", key,
                  "</Key><Size>7</Size></Contents></ListBucketResult>");
  }

  FakeClock clock_;
  FakeTransport* http_ = new FakeTransport;
  S3Bucket bucket_{{.host = "s3.test", .bucket = "b", .prefix = "p/"},
                   std::unique_ptr<HttpTransport>(http_),
                   clock_};
};

TEST_F(S3BucketTest, TransientErrors_AreRetriedWithBackoff_ThenReported) {
  Respond(503, Error("SlowDown"));
  Respond(429);
  EXPECT_TRUE(HasReason(bucket_.Get("k").status(), v1::UNREACHABLE));
  EXPECT_EQ(http_->requests.size(), 4u);
  ASSERT_EQ(http_->pauses.size(), 3u);
  EXPECT_GT(http_->pauses[2], http_->pauses[0]);
}

TEST_F(S3BucketTest, Put_ResponseLost_SucceedsOnTheRetry) {
  Respond(500);
  Respond(412, Error("PreconditionFailed"));
  EXPECT_TRUE(bucket_.Put("k", "bytes").ok());
  Respond(412, Error("PreconditionFailed"));
  EXPECT_TRUE(HasReason(bucket_.Put("k", "bytes"), v1::ENTRY_EXISTS));
}

TEST_F(S3BucketTest, Put_ConditionNotImplemented_IsRepeatedWithout) {
  Respond(501, Error("NotImplemented"));
  Respond(200);
  EXPECT_TRUE(bucket_.Put("k", "bytes").ok());
  EXPECT_TRUE(http_->requests[0].headers.contains("if-none-match"));
  EXPECT_FALSE(http_->requests[1].headers.contains("if-none-match"));
}

TEST_F(S3BucketTest, KeysOfACredentialProcessAreRefused_ItRunsAgain) {
  CredentialProcess credentials(clock_);
  http_ = new FakeTransport;
  S3Bucket bucket(
      {.host = "s3.test",
       .bucket = "b",
       .credential_process =
           R"(printf '{"Version": 1, "AccessKeyId": "%s", "SecretAccessKey": "s"}' $$)"},
      std::unique_ptr<HttpTransport>(http_), clock_, &credentials, [] { return false; });
  Respond(403, Error("InvalidAccessKeyId"));
  EXPECT_THAT(std::string(bucket.Delete("k").message()), HasSubstr("credential-process"));
  const std::string refused = bucket.config().access_key;
  clock_.Advance(std::chrono::seconds(2));
  Respond(204);
  EXPECT_TRUE(bucket.Delete("k").ok());
  EXPECT_NE(bucket.config().access_key, refused);
}

TEST_F(S3BucketTest, Put_ErrorInsideASuccessfulResponse_IsRetried) {
  Respond(200, Error("InternalError"));
  Respond(200);
  EXPECT_TRUE(bucket_.Put("k", "bytes").ok());
  EXPECT_EQ(http_->requests.size(), 2u);
}

TEST_F(S3BucketTest, DeleteMany_WithoutBatchDeletion_DeletesEachKey_AndDoesNotAskAgain) {
  const std::vector<std::string> keys = {"a", "b"};
  Respond(400, Error("InvalidArgument"));
  for (int i = 0; i < 4; ++i) Respond(204);
  EXPECT_TRUE(bucket_.DeleteMany(keys).ok());
  EXPECT_TRUE(bucket_.DeleteMany(keys).ok());
  ASSERT_EQ(http_->requests.size(), 5u);
  EXPECT_EQ(http_->requests[3].method, "DELETE");
}

TEST_F(S3BucketTest, Lock_RefusedBecauseALongerOneExists_Succeeds) {
  const std::string until_2001 =
      "<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>2001-01-01T00:00:00.000Z"
      "</RetainUntilDate></Retention>";
  for (const uint64_t until_ns : {uint64_t{1}, kExampleNs}) {
    Respond(403, Error("AccessDenied"));
    Respond(200, until_2001);
    EXPECT_EQ(bucket_.Lock("k", "v", until_ns).ok(), until_ns == 1);
  }
}

TEST_F(S3BucketTest, List_FollowsTokens_AndDecodesKeys) {
  Respond(200, Page("p%2Fd%2Fa+%01", "t/+="));
  Respond(200, Page("p/d/b", ""));
  const std::vector<Bucket::Object> objects = bucket_.List("d/").value();
  ASSERT_EQ(objects.size(), 2u);
  EXPECT_EQ(objects[0].key, "d/a \x01");
  EXPECT_EQ(objects[1].bytes, 7u);
  EXPECT_THAT(http_->requests[1].url, HasSubstr("/b?continuation-token=t%2F%2B%3D&"));
}

TEST_F(S3BucketTest, List_IncompleteOrEndless_IsAnError) {
  const std::string page = Page("p/a", "");
  for (size_t length = 0; length < page.size(); ++length)
    EXPECT_FALSE(ParseListingPage(page.substr(0, length)).ok()) << length;
  EXPECT_FALSE(ParseListingPage("<html>Welcome</html>").ok());
  EXPECT_FALSE(ParseListingPage("<!DOCTYPE a [<!ENTITY b \"c\">]>" + page).ok());
  Respond(200, Page("p/a", "same"));
  Respond(200, Page("p/a", "same"));
  EXPECT_THAT(std::string(bucket_.List("").status().message()), HasSubstr("repeats"));
}

TEST(S3Error, OfTheKms_NamesTheKeyAndNotTheRegion) {
  const auto error = [](int status, std::string_view code, std::string_view message = "") {
    return S3Error(
        {status, "",
         StrCat("<Error><Code>", code, "</Code><Message>", message, "</Message></Error>")},
        0);
  };
  for (const absl::Status& status :
       {error(400, "KMS.DisabledException"), error(400, "KMS.InvalidKeyUsageException"),
        error(404, "kms:KeyNotFound"), error(400, "InvalidArgument", "Invalid KMS key"),
        error(403, "AccessDenied", "no policy allows kms:Decrypt")}) {
    EXPECT_THAT(std::string(status.message()), HasSubstr("the encryption key"));
    EXPECT_FALSE(IsTransient(status));
    // These two would mark an intact object as damaged.
    EXPECT_FALSE(HasReason(status, v1::NO_ENTRY) || HasReason(status, v1::NOT_PERMITTED));
  }
  EXPECT_TRUE(IsTransient(error(400, "KMS.ThrottlingException")));
  EXPECT_TRUE(IsTransient(error(400, "ThrottlingException", "too many calls to KMS")));
}

TEST_F(S3BucketTest, GetLifecycle_FailureOrTruncatedBody_NeverMeansNoRules) {
  const std::string rules =
      "<LifecycleConfiguration><Rule><Status>Enabled</Status><Expiration>"
      "<Days>30</Days></Expiration></Rule></LifecycleConfiguration>";
  for (size_t length = 1; length < rules.size(); ++length) {
    Respond(200, rules.substr(0, length));
    EXPECT_FALSE(bucket_.GetLifecycle().ok()) << length;
  }
  for (const auto& [status, code] : {std::pair(400, "ExpiredToken"),
                                     {404, "NoSuchBucket"},
                                     {200, "InternalError"},
                                     {400, "BadRequest"},
                                     {404, ""}}) {
    Respond(status, Error(code));
    EXPECT_FALSE(bucket_.GetLifecycle().ok()) << code;
  }
  Respond(503, Error("SlowDown"));
  Respond(200, rules);
  EXPECT_EQ(bucket_.GetLifecycle().value().rules.at(0).expiration, "after 30 days");
}

TEST(ExpirationHeader, WithoutADate_AnnouncesNothing) {
  EXPECT_FALSE(ParseExpirationHeader("").has_value());
  EXPECT_FALSE(ParseExpirationHeader("NotImplemented").has_value());
}

TEST_F(S3BucketTest, PermanentErrors_NameTheirCause_AndAreNotRetried) {
  for (const auto& [code, cause] : {std::pair("InvalidAccessKeyId", "access-key"),
                                    {"SignatureDoesNotMatch", "secret-key"},
                                    {"NoSuchBucket", "bucket does not exist"},
                                    {"QuotaExceeded", "bucket is full"},
                                    {"PermanentRedirect", "another region"},
                                    {"RequestTimeTooSkewed", "clock is 1h behind"}}) {
    Respond(403, Error(code), "Thu, 01 Jan 1970 01:16:40 GMT");
    const std::string error(bucket_.Delete("k").message());
    EXPECT_THAT(error, HasSubstr(cause));
    EXPECT_THAT(error, Not(HasSubstr("\n")));
  }
  EXPECT_TRUE(http_->pauses.empty());
}

}  // namespace
}  // namespace appendfs
